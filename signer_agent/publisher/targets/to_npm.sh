# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Publishes or stages a tarball with npm, which takes the registry and the token from ~/.npmrc.
#
# A version counts as delivered only when the registry serves the approved bytes with the metadata that this
# script would upload. Withdrawal deprecates the version, because registries restrict unpublishing, and takes
# its dist-tags away, because installers follow a tag even to a deprecated version.
# shellcheck source-path=SCRIPTDIR
. "${0%/*}/common.sh"

usage="Usage: quorumseal-target npm [--access public|restricted] [--stage] [--withdraw | --check] PACKAGE FILE"
stage='' action=publish
while [[ ${1:-} = -* ]]; do
    case $1 in
    --stage) stage=yes ;;
    --access)
        [[ ${2:-} =~ ^(public|restricted)$ ]] || fail "$usage"
        export npm_config_access=$2
        shift
        ;;
    --withdraw | --check) action=${1#--} ;;
    *) fail "$usage" ;;
    esac
    shift
done
[[ $# -gt 1 || ($# = 1 && $action = withdraw) ]] || fail "$usage"
package=$1 version=$QUORUMSEAL_VERSION
npm=$(command -v npm) || fail "npm is not installed, or is not on the publisher's PATH."
# npm reads 1.0 as a range, so withdrawing that version would deprecate every 1.0.x. It also drops "+build".
[[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] ||
    refuse "npm needs a version such as 1.2.3 or 1.2.3-rc.1, and not $version."

# npm falls back to its cache when the registry is down, so the cache starts empty.
export npm_config_cache=$scratch/cache npm_config_ignore_scripts=true npm_config_update_notifier=false
export npm_config_loglevel=error

# npm would obey an .npmrc file beside a package.json in a parent directory, such as the shared /tmp. It stops
# searching at the nearest package.json, unless it also looks for a workspace.
npm() { "$npm" --workspaces=false "$@"; }
mkdir "$scratch/found"
echo '{}' >"$scratch/package.json"
script=$(realpath "${0%/*}/npm_package.cjs")
npm_package() { (cd "$scratch" && node "$script" "$npm" "$package" "$version" "$@"); }

fetch_published() { # Downloads the published version to $scratch/found. It returns 1 if there is none.
    if npm pack --json --prefer-online "$package@$version" >../answer 2>../errors; then return; fi
    grep -Eq '"code": "(E404|ETARGET|ENOVERSIONS)"' ../answer && return 1
    cat ../errors >&2
    fail "npm could not download $package@$version. A retry is safe."
}

find_staged() { # Prints the ID under which this version is staged, if it is.
    npm stage list --json "$package" | node -e '
        const staged = JSON.parse(fs.readFileSync(0)).find(item => item.version === process.argv[1])
        console.log(staged?.id ?? "")' "$version" 2>/dev/null ||
        fail "npm could not list the staged versions. Check that npm and the registry support staging."
}

notice="This release was revoked. Do not install it."
is_deprecated() { [ "$(npm view "$package@$version" deprecated 2>/dev/null)" = "$notice" ]; }

compare() { # Prints how the published version, which is in $scratch/found, differs from the approved one.
    cmp -s ./*.tgz "$tarball" || echo "  The tarball has other bytes."
    npm_package describe "$tarball" | "$QUORUMSEAL_PYTHON" -P -m signer_agent.publisher.npm_comparison "$tarball" ||
        fail "The metadata of $package@$version could not be compared. A retry is safe."
}

if [ "$action" != withdraw ]; then
    [ $# = 2 ] || refuse "npm takes exactly one tarball. Narrow the target's files in the policy."
    tarball=$scratch/package.tgz
    cp -- "$2" "$tarball"
    problem=$(npm_package check "$tarball")
    [ -z "$problem" ] || refuse "$problem"
    [ "$action" != check ] || exit 0
fi

cd "$scratch/found"

if [ "$action" = withdraw ]; then
    if [ -n "$stage" ]; then
        id=$(find_staged)
        [ -z "$id" ] || fail "$package@$version is still staged. A maintainer must run: npm stage reject $id"
    fi
    # A registry hides a private package from an expired token, so "not found" proves nothing. A version is
    # absent only if the registry accepts the token, and lists the package without that version.
    is_deprecated || npm deprecate "$package@$version" "$notice" ||
        fail "npm could not deprecate $package@$version. Check the token with: npm whoami. A retry is safe."
    if ! fetch_published && grep -q '"code": "ETARGET"' ../answer && npm whoami >/dev/null; then
        echo "The registry does not have $package@$version."
        exit
    fi
    for seconds in 0 10; do
        sleep "$seconds"
        tags=$(npm_package untag "${QUORUMSEAL_FALLBACK:-}") || fail "npm could not read the dist-tags. A retry is safe."
        [[ $tags != *'"latest"'* || -n ${QUORUMSEAL_FALLBACK:-} ]] ||
            fail "The dist-tag latest still installs $package@$version, and the log has no other valid version" \
                "for it. Release a fix, or choose a version with: npm dist-tag add $package@VERSION latest"
        if [ -z "$tags" ] && is_deprecated; then
            echo "Deprecated $package@$version. No dist-tag points to it."
            exit
        fi
    done
    [ -z "$tags" ] || fail "These dist-tags still install $package@$version: $tags. A retry is safe."
    fail "The registry does not show $package@$version as deprecated yet. A retry is safe."
fi

# An attacker can make one attempt fail by uploading during it, so a retry trusts an existing version no more
# than the first attempt does.
if fetch_published; then
    differences=$(compare)
    [ -z "$differences" ] || refuse_existing "The registry already has $package@$version" "$differences"
    if is_deprecated; then # The version was withdrawn, and a quorum has since lifted its revocation.
        { npm dist-tag add "$package@$version" "$(npm_tag)" && npm deprecate "$package@$version" ""; } ||
            fail "npm could not undo the withdrawal of $package@$version. A retry is safe."
    fi
elif [ -n "$stage" ]; then
    # A registry does not show the metadata of a staged version, so only this attempt's own upload is trusted.
    id=$(find_staged)
    [ -z "$id" ] || refuse "$package@$version is already staged, and its metadata cannot be checked. A maintainer" \
        "must run \"npm stage reject $id\", and an approver then runs \"quorumseal publish" \
        "$QUORUMSEAL_PRODUCT@$version\"."
    id=$(npm_package upload "$tarball" "$(npm_tag)" stage) || fail "npm could not stage $package@$version."
    npm stage download "$id" >/dev/null || fail "npm could not download the staged $package@$version."
    cmp -s ./*.tgz "$tarball" || fail "The registry does not serve the staged $package@$version as it was uploaded."
    echo "Staged $package@$version. To publish it, a maintainer must run: npm stage approve $id"
    exit
else
    npm_package upload "$tarball" "$(npm_tag)" >/dev/null || fail "npm could not upload $package@$version. A retry is safe."
    for seconds in 0 1 2 5 10 30 60 60 120; do # The registry's cache can hide a new version for a while.
        sleep "$seconds"
        if fetch_published; then break; fi
    done
    [ -n "$(ls)" ] || fail "The registry does not serve $package@$version yet. A retry is safe."
    differences=$(compare)
    [ -z "$differences" ] || fail "The registry does not serve $package@$version as it was uploaded:"$'\n'"$differences"
fi
echo "The registry serves $package@$version with the approved bytes and metadata."
