# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Delivers a release and its bundle to GitHub Releases with gh, which must be logged in.
#
# The files go into a draft, which is published only after they were downloaded again and compared. GitHub also
# serves the source code of the release's tag, and would create a missing tag from the default branch. The tag must
# therefore exist, and name the commit in the approved file git-commit.txt.
#
# GitHub serves a release as soon as it is published, so this command never reports one as only submitted.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

MAX_FILE_BYTES=$((2 ** 31 - 1))

withdraw=
prefix=v
if [ "${1:-}" = --withdraw ]; then withdraw=yes && shift; fi
if [[ ${1:-} = --tag-prefix && $# -gt 1 ]]; then prefix=$2 && shift 2; fi
[[ ${1:-} =~ ^[^/]+/[^/]+/[^/]+$ && ($# -gt 1 || -n $withdraw) ]] ||
    fail "Usage: quorumseal-target github [--withdraw] [--tag-prefix TEXT] HOST/OWNER/REPOSITORY FILE..."
[ "${QUORUMSEAL_LOCATION:-}" = "github:$1" ] ||
    refuse "The command names github:$1, but the target's location in the policy is ${QUORUMSEAL_LOCATION:-missing}." \
        "Correct the command in agent.toml, or add a target with that location."

export GH_REPO=$1 GH_HOST=${1%%/*} GH_NO_UPDATE_NOTIFIER=1 GH_TELEMETRY=false LC_ALL=C
export TAG=$prefix$QUORUMSEAL_VERSION
repository=${1#*/}
release=$QUORUMSEAL_PRODUCT@$QUORUMSEAL_VERSION
bundle=$release.quorumseal.json
approved=$scratch/approved
served=$scratch/served
shift

# Every failure says what is public at that point, and what to do next.
public="This attempt published nothing."
retry="Then run \"quorumseal publish $release\"."

gh() { # The server writes most of gh's errors, so a bar keeps those lines from passing for this script's.
    { command gh "$@" 2>&1 >&3 | awk '{ print "| " $0 }' >&2; } 3>&1
}

fail_to() { # ACTION: Reports a failure of gh, which has just printed the reason.
    fail "gh could not $1. $public Check \"gh auth status\" on the publisher, and that its token can write" \
        "to $repository. $retry"
}

read_state() { # Sets $state to absent, draft, public, or immutable. An immutable release is public too.
    # Only the list shows drafts, and whether several of them share the tag.
    state=$(gh api --paginate "repos/$repository/releases?per_page=100" --jq '.[] | select(.tag_name == env.TAG) |
        if .draft then "draft" elif .immutable then "immutable" else "public" end') || fail_to "list the releases"
    [[ $state != *$'\n'* ]] || fail "Several releases have the tag $TAG. $public Delete the drafts at GitHub. $retry"
    [ -z "$state" ] || return 0

    # GitHub's list sometimes omits published releases, so a release is absent only if its tag gets a 404 too.
    if state=$(gh api "repos/$repository/releases/tags/$TAG" \
        --jq 'if .immutable then "immutable" else "public" end' 2>"$scratch/errors"); then
        return
    elif grep -qF '(HTTP 404)' "$scratch/errors"; then
        state=absent
    else
        cat "$scratch/errors" >&2
        fail_to "look up the release $TAG"
    fi
}

is_public() { [[ $state = public || $state = immutable ]]; }

read_asset_names() { # Sets $asset_names to the names of the release's files, as one JSON string on each line.
    asset_names=$(gh release view "$TAG" --json assets --jq '.assets[].name | @json') ||
        fail_to "list the files of $TAG"
}

read_tag() { # Sets $tagged_commit.
    tagged_commit=$(gh api "repos/$repository/commits/tags/$TAG" --jq .sha) ||
        fail "gh could not read the tag $TAG. $public Push that tag, on the commit $approved_commit. $retry"
    [[ $tagged_commit =~ ^[0-9a-f]{40}$ ]] || fail_to "read a commit ID from the tag $TAG"
}

# Before version 2.102, gh obeys "../" in an asset's name, so a hostile server could write any file. gh therefore
# gets the exact names of approved files, which collect_files has checked, and downloads nothing else.
download_assets() { # Fills $served, and sets $unexpected to a line for each asset that has another name.
    local quoted name patterns=()
    unexpected=
    rm -rf "$served"
    mkdir "$served"
    read_asset_names
    [ -n "$asset_names" ] || return 0

    while read -r quoted; do
        name=${quoted:1:-1}
        if [[ $name != */* && -L $approved/$name ]]; then
            patterns+=(--pattern "$name")
        else
            unexpected+="Only in served: $quoted"$'\n'
        fi
    done <<<"$asset_names"

    if [ ${#patterns[@]} -gt 0 ]; then
        gh release download "$TAG" --dir "$served" "${patterns[@]}" || fail_to "download the files of $TAG"
    fi
}

compare() { # [IGNORED-NAME]: Sets $differences to the ways in which the files and the tag are not the approved ones.
    download_assets
    read_tag
    differences=$(
        [ "$tagged_commit" = "$approved_commit" ] || echo "The tag names the commit $tagged_commit"
        printf %s "$unexpected"
        list_differences "$approved" "$served" "$@"
    )
}

collect_files() { # FILE...: Links the files and the bundle into $approved, and sets $approved_commit.
    local file name size
    check_distinct_names "$@" "$bundle"
    for file; do
        name=${file##*/}
        [[ $name =~ ^[A-Za-z0-9][A-Za-z0-9_+@-]*(\.[A-Za-z0-9_+@-]+)*$ ]] ||
            refuse "GitHub may rename $name. Release a new version whose file names have only letters, digits," \
                "single dots, and the characters _+@-."
        size=$(stat -L -c %s "$file")
        ((size > 0 && size <= MAX_FILE_BYTES)) ||
            refuse "$name has $size bytes, but GitHub needs at least 1 byte and less than 2 GiB." \
                "Release a new version without that file."
    done
    mkdir "$approved"
    ln -s -- "$@" "$approved"
    ln -s "$QUORUMSEAL_BUNDLE" "$approved/$bundle"

    [ -f "$approved/git-commit.txt" ] ||
        refuse "The target's files lack git-commit.txt. Add it to the target in the policy, and to the request."
    approved_commit=$(head -c 100 "$approved/git-commit.txt" | tr -d '\r')
    [[ $approved_commit =~ ^[0-9a-f]{40}$ ]] ||
        refuse "git-commit.txt must contain only the output of \"git rev-parse HEAD\". Release a new version."
}

check_not_moved() { # GitHub redirects the old name of a repository, even to another owner.
    local name
    name=$(gh api "repos/$repository" --jq .full_name) || fail_to "read the repository"
    [ "${name,,}" = "${repository,,}" ] ||
        refuse "$repository has moved. If you moved it, add a target with the new location to the policy."
}

prepare_draft() {
    read_tag
    [ "$tagged_commit" = "$approved_commit" ] ||
        refuse "The tag $TAG names the commit $tagged_commit, but $approved_commit was approved." \
            "Find out who pushed the tag, and move it to the approved commit. $retry"
    if [ "$state" = absent ]; then
        gh release create "$TAG" --draft --verify-tag --title "$TAG" --notes '' >/dev/null || fail_to "create a draft"
    fi
    # An interrupted attempt can leave incomplete files in the draft, so every file is replaced.
    gh release upload "$TAG" --clobber -- "$approved"/* || fail_to "upload the files to the draft"
    compare
    [ -z "$differences" ] || fail "The draft $TAG differs from the approved release:
$differences
$public Find out who changed the draft, and delete it at GitHub. $retry"
}

publish_draft() {
    local latest=false prerelease=false
    if [ -n "${QUORUMSEAL_LATEST:-}" ]; then
        latest=true
    elif [[ ${QUORUMSEAL_VERSION%%+*} = *[!0-9.]* ]]; then
        prerelease=true
    fi
    public="The release $TAG may be public."
    gh release edit "$TAG" --draft=false --latest=$latest --prerelease=$prerelease >/dev/null ||
        fail_to "publish the draft"
    read_state
    is_public || fail_to "confirm that the draft was published"
}

check_published() { # Anyone with write access could have changed the release since the last comparison.
    compare
    [ -z "$differences" ] || give_up "The release $TAG is public, but it differs from the approved release:
$differences
Delete it at GitHub now, and find out who changed it. Then release a new version."
}

complete_existing_release() {
    public="The release $TAG was already public."
    compare "$bundle"
    [ -z "$differences" ] || refuse_existing "$GH_REPO already serves $TAG" "$differences"
    # The files are the approved ones, but their bundle may be missing or belong to an earlier request.
    if cmp -s "$approved/$bundle" "$served/$bundle"; then
        return
    elif [ "$state" = immutable ]; then
        give_up "The release $TAG is public with the approved files, but without their current bundle." \
            "It is immutable, so the bundle cannot be attached. Release a new version."
    else
        gh release upload "$TAG" --clobber -- "$approved/$bundle" || fail_to "attach the bundle"
        check_published
    fi
}

delete_release() {
    public="The release $TAG may still be public."
    retry="The publisher will try again."
    read_state
    if is_public; then
        read_asset_names
        grep -qxF -- "\"$bundle\"" <<<"$asset_names" ||
            awaits_person "$GH_REPO still serves $TAG. That release has no bundle, so someone else created or" \
                "changed it. Check it, and delete it at GitHub."
    fi
    if [ "$state" != absent ]; then
        gh release delete "$TAG" --yes || fail_to "delete the release"
        read_state
        [ "$state" = absent ] || fail_to "confirm that the release was deleted"
    fi
}

check_bundle_is_gone() { # Anyone with write access can move a release to another tag.
    local names
    names=$(gh api --paginate "repos/$repository/releases?per_page=100" --jq '.[].assets[].name') ||
        fail_to "list the releases"
    if grep -qxF -- "$bundle" <<<"$names"; then
        awaits_person "$GH_REPO still has a release with $bundle, under a tag other than $TAG." \
            "Delete it at GitHub, and check that both commands in agent.toml have the same --tag-prefix."
    fi
}

type -P gh >/dev/null || fail "The program gh is missing, so nothing was changed. Install it on the publisher."

if [ -n "$withdraw" ]; then
    delete_release
    check_bundle_is_gone
    echo "$GH_REPO has no release $TAG. The tag and its source archives were not removed."
    exit
fi

collect_files "$@"
check_not_moved
read_state
if is_public; then
    complete_existing_release
else
    prepare_draft
    publish_draft
    check_published
fi
echo "$GH_REPO serves $TAG with the approved bytes."
