# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Pushes a release to a relay repository, whose workflow uploads it with trusted publishing.
#
# The release becomes the tag PRODUCT@VERSION. Its commit is the repository's default branch, which has the
# workflow, plus the approved files in dist/. For npm, the file npm-tag contains the dist-tag.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

access=()
if [[ ${1:-} = npm && ${2:-} = --access ]]; then
    access=("${@:2:2}")
    set -- npm "${@:4}"
fi
[[ $# -gt 3 && $1 =~ ^(pypi|npm)$ ]] ||
    fail "Usage: quorumseal-target relay pypi|npm [--access public|restricted] NAME GIT-URL FILE..."
registry=$1 name=$2 repository=$3
shift 3
[[ ! $repository =~ ^https?://[^/]*@ ]] ||
    fail "The Git URL contains a login, which other users can see. Use an SSH key or a credential helper."

# Git obeys a file such as .gitattributes, and both Git and npm give a meaning to some characters in a name.
for file; do
    [[ ${file##*/} =~ ^[A-Za-z0-9][A-Za-z0-9._+!-]*$ ]] || refuse "${file##*/} is not a plain file name."
done

# The workflow uploads whatever it gets, so the files must pass the same checks as for a direct upload.
case $registry in
pypi) check=("$QUORUMSEAL_PYTHON" -P "${0%/*}/to_pypi.py") ;;
npm) check=(bash "${0%/*}/to_npm.sh" "${access[@]}") ;;
esac
"${check[@]}" --check "$name" "$@" || {
    code=$? refused=yes
    exit "$code"
}

tag=$QUORUMSEAL_PRODUCT@$QUORUMSEAL_VERSION
export GIT_DIR=$scratch/git GIT_TERMINAL_PROMPT=0
git init --quiet --bare
# These low-level commands store the exact bytes, whatever Git's settings say about filters and line endings.
dist=$(for file; do
    blob=$(git hash-object -w --no-filters -- "$file") || exit
    printf '100644 blob %s\t%s\n' "$blob" "${file##*/}"
done | git mktree)

existing=$(git ls-remote -- "$repository" "refs/tags/$tag") ||
    fail "Git could not read the relay repository. A retry is safe."
if [ -n "$existing" ]; then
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
echo "The relay repository has the approved files as the tag $tag. Its workflow uploads them."
