# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Publishes or stages a tarball with npm, which takes the registry and the token from ~/.npmrc.
#
# A version counts as delivered only when the registry serves the approved bytes with the metadata that this
# script would upload. Withdrawal deprecates the version, because registries restrict unpublishing, and takes
# its dist-tags away, because installers follow a tag even to a deprecated version.
#
# A stage or a malware scan hides an accepted version. The script then reports it as submitted, and the publisher
# runs the script again with QUORUMSEAL_CHECK=1, which only reads. The option --check examines only the tarball.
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
# The publisher does the retrying. If npm repeated an upload, a refusal would not prove that nothing arrived.
export npm_config_fetch_retries=0

# npm would obey an .npmrc file beside a package.json in a parent directory, such as the shared /tmp. It stops
# searching at the nearest package.json, unless it also looks for a workspace.
npm() { "$npm" --workspaces=false "$@"; }
echo '{}' >"$scratch/package.json"
script=$(realpath "${0%/*}/npm_package.cjs")

run_node() { # PROGRAM ARGUMENT...: Runs a program that uses Node.js, and explains a crash.
    local code=0
    (cd "$scratch" && "$@") || code=$?
    # Under systemd's MemoryDenyWriteExecute, a signal ends Node.js, whose stack trace does not name that setting.
    [ "$code" -le 128 ] || fail "Node.js crashed with exit code $code. If the publisher runs under systemd, follow" \
        '"If you publish to npm" in step 1 of docs/tutorials/production.md.'
    return "$code"
}

npm_package() { run_node node "$script" "$npm" "$package" "$version" "$@"; } # ACTION ARGUMENT...

check_npm_version() {
    # An older npm lacks a function that we call, or cannot download a tarball that is behind a redirect.
    local installed oldest=10.5
    if [[ -n $stage && $action = publish ]]; then oldest=11.15; fi
    installed=$(run_node npm --version)
    printf '%s\n' "$oldest" "$installed" | sort -V -c 2>/dev/null ||
        fail "npm $installed is too old for this command, so install npm $oldest or later on the publisher."
}

served=$scratch/served.tgz

fetch_published() { # Downloads the published version to $served. It returns 1 if there is none.
    local found
    found=$(npm_package downloadPublished "$served") ||
        fail "npm could not download $package@$version. $token_advice A retry is safe."
    [ "$found" = yes ]
}

# A registry does not show the metadata of a stage, so only a stage that this script created may be approved.
# This directory has a file for each of those, which is named after its ID.
own_stages=${XDG_STATE_HOME:-$HOME/.local/state}/quorumseal/npm-stages

check_stage_id() { # ID: The registry chooses the ID, which becomes a file name and part of a maintainer's command.
    [[ $1 =~ ^[0-9a-fA-F-]{36}$ ]] || fail "The registry gave $package@$version a stage ID that is not valid."
}

find_staged() { # Sets $id to the ID under which this version is staged, or to nothing.
    id=$(npm stage list --json "$package" | node -e '
        const staged = JSON.parse(fs.readFileSync(0)).find(item => item.version === process.argv[1])
        console.log(staged ? staged.id || "missing" : "")' "$version" 2>/dev/null) ||
        fail "npm could not list the staged versions, so nothing was changed. Both npm and the registry must" \
            "support staging. $token_advice"
    [ -z "$id" ] || check_stage_id "$id"
}

notice="This release was revoked. Do not install it."
is_deprecated() { [ "$(npm view "$package@$version" deprecated 2>/dev/null)" = "$notice" ]; }

registry_advice='If every release fails like this, read "Private registries" in docs/how-to/publish-targets.md.'

compare() { # Prints how the published version, which is in $served, differs from the approved one.
    if [ ! -e "$served" ]; then
        echo "  The tarball's URL does not have the scheme, host, and port of $registry."
    elif ! cmp -s "$served" "$tarball"; then
        echo "  The tarball has other bytes."
    fi
    npm_package describe "$tarball" | "$QUORUMSEAL_PYTHON" -P -m signer_agent.publisher.npm_comparison "$tarball" ||
        fail "The metadata of $package@$version could not be compared. A retry is safe."
}

withdraw() {
    local listed seconds tags
    # The version is looked up again after the stages, because a maintainer can approve one at any moment.
    if [ -n "$stage" ] && [ "$(npm_package isListed 2>/dev/null)" != yes ]; then
        find_staged
        [ -z "$id" ] || awaits_person "$package@$version is still staged, and is not public. A maintainer must run:
npm stage reject $id --registry $registry"
    fi
    # A registry hides a private package from an expired token, so "not found" proves nothing. A version is
    # absent only if the registry accepts the token, and lists the package without that version.
    listed=$(npm_package isListed) || fail "npm could not read $package. $token_advice A retry is safe."
    if [ "$listed" = no ]; then
        npm whoami >/dev/null || fail "The registry did not accept the token. $token_advice"
        absent "The registry does not list $package@$version."
    fi
    is_deprecated || npm deprecate "$package@$version" "$notice" ||
        fail "npm could not deprecate $package@$version, which is still public. $token_advice A retry is safe."
    for seconds in 0 2; do
        sleep "$seconds"
        tags=$(npm_package untag "${QUORUMSEAL_FALLBACK:-}") || fail "npm could not read the dist-tags. A retry is safe."
        is_deprecated || continue
        if [ -z "$tags" ]; then
            echo "Deprecated $package@$version. No dist-tag points to it."
            exit
        fi
        [[ $tags != *'"latest"'* || -n ${QUORUMSEAL_FALLBACK:-} ]] ||
            awaits_person "The dist-tag latest still installs $package@$version, and the log has no other valid" \
                "version for it. Release a fix, or choose a version with: npm dist-tag add $package@VERSION latest"
    done
    [ -z "$tags" ] || fail "These dist-tags still install $package@$version: $tags. A retry is safe."
    fail "The registry does not show $package@$version as deprecated yet. A retry is safe."
}

report_delivery() {
    echo "The registry serves $package@$version with the approved bytes and metadata."
    exit
}

report_stage() { # STOP: Exits if the version is staged. STOP is the function that reports a wrong stage.
    find_staged
    [ -n "$id" ] || return 0
    local remedy="A maintainer must run \"npm stage reject $id --registry $registry\", and an approver then runs $again."
    [ -e "$own_stages/$id" ] ||
        "$1" "$package@$version is staged, but this publisher has no record of that stage. $remedy"
    npm_package downloadStaged "$id" "$served" >/dev/null ||
        fail "npm could not download the staged $package@$version. A retry is safe."
    cmp -s "$served" "$tarball" || give_up "The staged $package@$version does not have the approved bytes. $remedy"
    awaits_person "$package@$version is staged, and is not public. To publish it, a maintainer must run:
npm stage approve $id --registry $registry"
}

report_upload() { # Exits with what has become of an upload. It changes nothing.
    if fetch_published; then
        differences=$(compare)
        [ -z "$differences" ] || give_up "The registry serves $package@$version, but not as it was approved:
$differences
Treat the target's credentials as stolen. Remove that version from the registry, and release a new one.
$registry_advice"
        report_delivery
    fi
    [ -z "$stage" ] || report_stage give_up
    submitted "The registry does not serve $package@$version yet. A malware scan can take an hour." \
        "If the registry or a maintainer has rejected the upload, run $again."
}

upload() { # Returns only if the registry now holds an upload of this version.
    local answer code detail
    [ -z "$stage" ] || mkdir -p "$own_stages"
    answer=$(npm_package upload "$tarball" "$(npm_tag)" "$stage")
    read -r code detail <<<"$answer"
    local cause="npm could not upload $package@$version: $detail."
    case $code in
    accepted)
        if [ -n "$stage" ]; then
            check_stage_id "$detail"
            touch "$own_stages/$detail"
        fi
        ;;
    E409)
        # An earlier upload is being scanned, and the comparison will show whose it is. However, the public
        # registry uses the same status when it loses an upload to a simultaneous change of the package.
        [[ $detail != *"Failed to save packument"* ]] || fail "$cause A retry is safe."
        echo "The registry already holds an upload of $package@$version: $detail." >&2
        ;;
    E413) refuse "$cause The tarball is too large. Release a smaller one, or raise the limit and run $again." ;;
    E400 | E422 | EUNSCOPED) refuse "$cause Correct that and run $again, or release a new version." ;;
    E401 | E403 | E404 | EOTP | EAUTHIP)
        local rule="A stage-only token needs --stage."
        [ -z "$stage" ] || rule="A package's first version must be published by hand."
        fail "$cause This attempt published nothing. $rule $token_advice"
        ;;
    ENOREDIRECT)
        fail "The registry redirected the upload of $package@$version, and nothing was sent to the new address." \
            "If the registry has moved, add a target with its new location."
        ;;
    *) fail "$cause The upload may have arrived. A retry is safe." ;;
    esac
}

publish() {
    # An attacker can make one attempt fail by uploading during it, so a retry trusts an existing version no more
    # than the first attempt does.
    if fetch_published; then
        differences=$(compare)
        [ -z "$differences" ] || refuse_existing "The registry already has $package@$version" "$differences
$registry_advice"
        if is_deprecated; then # The version was withdrawn, and a quorum has since lifted its revocation.
            { npm dist-tag add "$package@$version" "$(npm_tag)" && npm deprecate "$package@$version" ""; } ||
                fail "npm could not undo the withdrawal of $package@$version. A retry is safe."
        fi
        report_delivery
    fi
    # This also stops an npm that cannot stage, whose library would ignore the option and publish directly.
    [ -z "$stage" ] || report_stage refuse
    upload
    report_upload
}

check_npm_version
if [ "$action" != withdraw ]; then
    [ $# = 2 ] || refuse "npm takes exactly one tarball. Narrow the target's files in the policy."
    tarball=$scratch/package.tgz
    cp -- "$2" "$tarball"
    problem=$(npm_package check "$tarball")
    [ -z "$problem" ] || refuse "$problem"
    [ "$action" != check ] || exit 0
fi

problem=$(npm_package checkLocation "${QUORUMSEAL_LOCATION:-}")
[ -z "$problem" ] ||
    refuse "$problem Correct the command or the registry in ~/.npmrc, or add a target with the right location."
# "npm stage" and "npm whoami" ignore the registry of the package's scope, and would ask the general one.
registry=$(npm_package registry)
export npm_config_registry=$registry
token_advice="Check the token in ~/.npmrc with \"npm whoami --registry $registry\"."
again="\"quorumseal publish $QUORUMSEAL_PRODUCT@$version\""

cd "$scratch"
if [ "$action" = withdraw ]; then
    withdraw
elif [ -n "${QUORUMSEAL_CHECK:-}" ]; then
    report_upload
else
    publish
fi
