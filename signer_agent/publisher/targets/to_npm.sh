# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Publishes or stages a tarball with npm, which takes the registry and the token from ~/.npmrc.
#
# A version counts as delivered only when downloading it gives the approved bytes. Withdrawal deprecates the
# version, because registries restrict unpublishing.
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
npm_package() { (cd "$scratch" && node "$script" "$npm" "$package" "$version" "$tarball" "$@"); }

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

fetch_staged() { # Downloads the staged version to $scratch/found. It returns 1 if there is none.
    id=$(find_staged) || exit
    [ -n "$id" ] || return 1
    npm stage download "$id" >/dev/null || fail "npm could not download the staged version. A retry is safe."
}

fetch() { fetch_published || { [ -n "$stage" ] && fetch_staged; }; }

if [ "$action" != withdraw ]; then
    [ $# = 2 ] || refuse "npm takes exactly one tarball. Narrow the target's files in the policy."
    tarball=$scratch/package.tgz
    cp -- "$2" "$tarball"
    problem=$(npm_package)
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
    notice="This release was revoked. Do not install it."
    is_deprecated() { [ "$(npm view "$package@$version" deprecated 2>/dev/null)" = "$notice" ]; }
    is_deprecated || npm deprecate "$package@$version" "$notice" ||
        fail "npm could not deprecate $package@$version. Check the token with: npm whoami. A retry is safe."
    if ! fetch_published && grep -q '"code": "ETARGET"' ../answer && npm whoami >/dev/null; then
        echo "The registry does not have $package@$version."
        exit
    fi
    is_deprecated || { sleep 10 && is_deprecated; } ||
        fail "The registry does not show $package@$version as deprecated yet. A retry is safe."
    echo "Deprecated $package@$version."
    exit
fi

if fetch; then
    cmp -s ./*.tgz "$tarball" ||
        refuse "The registry has $package@$version with other bytes. Find out who uploaded it."
else
    npm_package "$(npm_tag)" "$stage" || fail "npm could not upload $package@$version. A retry is safe."
    for seconds in 0 1 2 5 10 30 60 60 120; do # The registry's cache can hide a new version for a while.
        sleep "$seconds"
        if fetch; then break; fi
    done
    cmp -s ./*.tgz "$tarball" || fail "The registry does not serve $package@$version as it was uploaded."
fi
if [ -n "${id:-}" ]; then
    echo "Staged $package@$version. To publish it, a maintainer must run: npm stage approve $id"
else
    echo "The registry serves $package@$version with the approved bytes."
fi
