# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Pushes a release to a relay repository, whose workflow uploads it with trusted publishing.
#
# The release becomes the tag PRODUCT@VERSION. Its commit is the repository's default branch, which has the
# workflow, plus the approved files in dist/. For npm, the file npm-tag contains the dist-tag.
#
# The push only submits the release. The PyPI or npm script then compares it with what the policy's location
# serves. A withdrawal only looks, because the publisher has no token.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

usage="Usage: quorumseal-target relay pypi|npm [--access public|restricted] [--withdraw] NAME GIT-URL FILE..."
[[ ${1:-} =~ ^(pypi|npm)$ ]] || fail "$usage"
registry=$1 withdraw='' access=()
shift
while [[ ${1:-} = -* ]]; do
    case $1 in
    --withdraw) withdraw=yes ;;
    --access)
        [[ $registry = npm && $# -gt 1 ]] || fail "$usage"
        access=("$1" "$2")
        shift
        ;;
    *) fail "$usage" ;;
    esac
    shift
done
[[ $# -gt 2 || ($# = 2 && -n $withdraw) ]] || fail "$usage"
name=$1 repository=$2 version=$QUORUMSEAL_VERSION
shift 2
[[ ! $repository =~ ^https?://[^/]*@ ]] ||
    fail "The Git URL contains a login, which other users can see. Use an SSH key or a credential helper."

[[ ${QUORUMSEAL_LOCATION:-} = "$registry:"*" "?* ]] ||
    refuse "A relay needs the registry's URL. Set the target's location in the policy to \"$registry:$name URL\"."
url=${QUORUMSEAL_LOCATION#* }
case $registry in
pypi) target=("$QUORUMSEAL_PYTHON" -P "${0%/*}/to_pypi.py" --read-only "$url") ;;
npm) target=(env "npm_config_registry=$url" bash "${0%/*}/to_npm.sh" "${access[@]}") ;;
esac

tag=$QUORUMSEAL_PRODUCT@$version
export GIT_DIR=$scratch/git GIT_TERMINAL_PROMPT=0
git init --quiet --bare

has_tag() {
    local found
    found=$(git ls-remote -- "$repository" "refs/tags/$tag") ||
        fail "Git could not read the relay repository. A retry is safe."
    [ -n "$found" ]
}

look() { # COMMAND...: Runs a command that reads the registry. Sets $code to its exit code and $answer to its output.
    code=0
    answer=$(QUORUMSEAL_CHECK=1 "$@" 2>&1) || code=$?
}

# shellcheck disable=SC2329 # This runs through "look".
npm_view() { # ARGUMENT...: Reads the location, whatever the cache or an .npmrc file says about the registry.
    local scope=()
    [[ $name != @* ]] || scope=("--${name%/*}:registry=$url")
    npm view --prefix "$scratch" --cache "$scratch/cache" --no-update-notifier --loglevel error \
        --registry "$url" "${scope[@]}" "$@" || fail "npm could not read $name. A retry is safe."
}

# shellcheck disable=SC2329 # This runs through "look".
report_npm_withdrawal() {
    local versions notice tags
    [ "$QUORUMSEAL_LOCATION" = "npm:$name $url" ] || fail "The policy's location does not name $name."
    # A registry hides a private package, so a version is absent only if the package is listed without it.
    versions=$(npm_view --json "$name" versions) || exit 1
    [[ $versions = *\"* ]] || fail "The registry lists no versions of $name. A retry is safe."
    [[ $versions = *"\"$version\""* ]] || absent "The registry does not have $name@$version."

    notice=$(npm_view --no-json "$name@$version" deprecated) || exit 1
    [ -n "$notice" ] || awaits_person "The registry still serves $name@$version. A maintainer must run:" \
        "npm deprecate --registry $url $name@$version 'Do not install this version'"
    tags=$(npm_view --json "$name@$version" dist-tags) || exit 1
    [[ $tags != *"\"$version\""* ]] ||
        awaits_person "A dist-tag still installs $name@$version. A maintainer must move or remove it."
    echo "The registry shows $name@$version as deprecated. No dist-tag points to it."
}

if [ -n "$withdraw" ]; then
    case $registry in
    pypi) look "${target[@]}" --withdraw "$name" ;;
    npm) look report_npm_withdrawal ;;
    esac
    if [ "$code" = 66 ] && has_tag; then
        awaits_person "$answer The relay can still upload it. An administrator of the relay repository must" \
            "cancel and delete the workflow's runs for $tag, and then delete that tag."
    fi
    exit_with "$code" "$answer"
fi

# Git obeys a file such as .gitattributes, and both Git and npm give a meaning to some characters in a name.
for file; do
    [[ ${file##*/} =~ ^[A-Za-z0-9][A-Za-z0-9._+!-]*$ ]] || refuse "${file##*/} is not a plain file name."
done

# The workflow uploads whatever it gets, so the files must pass the same checks as for a direct upload.
answer=$(QUORUMSEAL_CHECK='' "${target[@]}" --check "$name" "$@" 2>&1) || exit_with "$?" "$answer"

# The workflow has work to do only if the registry lacks some files, and has nothing else in their place.
look "${target[@]}" "$name" "$@"
if [[ $code = 67 && -z ${QUORUMSEAL_CHECK:-} ]] && ! has_tag; then
    refuse "${answer#Failed: }"
fi
[ "$code" = 75 ] || exit_with "$code" "$answer"
if [ -n "${QUORUMSEAL_CHECK:-}" ]; then
    submitted "The registry does not serve $name $version yet. Check the relay's workflow run for the tag $tag."
fi

# These low-level commands store the exact bytes, whatever Git's settings say about filters and line endings.
dist=$(for file; do
    blob=$(git hash-object -w --no-filters -- "$file") || exit
    printf '100644 blob %s\t%s\n' "$blob" "${file##*/}"
done | git mktree)

if has_tag; then
    git fetch --quiet --depth 1 -- "$repository" "refs/tags/$tag"
    [ "$(git rev-parse --quiet --verify FETCH_HEAD:dist)" = "$dist" ] ||
        refuse_existing "The relay repository already has the tag $tag" \
            "$(git diff-tree --name-status "$dist" FETCH_HEAD:dist 2>&1)"
else
    git fetch --quiet --depth 1 --no-tags -- "$repository" HEAD ||
        fail "Git could not fetch the relay repository's default branch. Commit the workflow there first."
    tree=$({
        git ls-tree FETCH_HEAD | awk -F '\t' '$2 != "dist" && $2 != "npm-tag"'
        printf '040000 tree %s\tdist\n' "$dist"
        [ "$registry" != npm ] || printf '100644 blob %s\tnpm-tag\n' "$(npm_tag | git hash-object -w --stdin)"
    } | git mktree)
    commit=$(git -c user.name=publisher -c user.email=publisher@invalid commit-tree -p FETCH_HEAD -m "$tag" "$tree")
    git push --quiet -- "$repository" "$commit:refs/tags/$tag" ||
        fail "Git could not push the tag $tag. Check that the publisher's key has write access."
fi
submitted "The relay repository has the approved files as the tag $tag. Its workflow uploads them."
