#!/usr/bin/env bash
# Downloads a release's bundle and status.json, and verifies the release's files. The GitHub Action and the GitLab
# example both run this script. deploy/github-action/build puts it in one directory with the verifiers and their SHA256SUMS.
# Add your trust.json to that directory.
#
# Usage: verify.sh DIRECTORY [RESULT]
#
# The bundle and status.json are saved in DIRECTORY, and the verifier's JSON output is saved in the file RESULT.
# The script reads the environment variables PRODUCT, VERSION, PUBLISHED, ARTIFACTS, ALLOW_BREAK_GLASS, and WAIT.
# VERSION can be a tag. If the product's tag prefix is not v, also set TAG_PREFIX.
# It exits with the verifier's exit code.
set -euo pipefail

stop() { # EXIT_CODE MESSAGE
    echo "$2" >&2
    exit "$1"
}

# Bash's own message would be lost where a download's errors are hidden.
for variable in PRODUCT VERSION PUBLISHED ARTIFACTS ALLOW_BREAK_GLASS WAIT; do
    [ -n "${!variable+set}" ] || stop 2 "Nothing was verified, because the environment variable $variable is not set."
done

# The trust file and the verifier come from this script's directory. They must not come from the released commit,
# because any committer could replace them there without the signers noticing.
pinned=$(dirname "$0")
version=${VERSION#"${TAG_PREFIX-v}"}
bundle=$1/$PRODUCT@$version.quorumseal.json status=$1/status.json

get() { # NAME [CURL_OPTION...]
    curl --fail --silent --show-error --globoff --location --max-time 30 --url "${PUBLISHED%/}/${1//+/%2B}" "${@:2}"
}

is_missing() { # NAME: A bucket answers 403 for a missing file. No other failure shows that the file does not exist.
    [[ $(get "$1" --output /dev/null --write-out '%{http_code}' 2>/dev/null) = 40[34] ]]
}

fetch() { # FILE
    local name=${1##*/}
    # An emergency's bundle is published under another name. Only the verifier decides what a bundle is.
    if [[ $1 = "$bundle" && $ALLOW_BREAK_GLASS = true ]] && is_missing "$name"; then
        name=$PRODUCT@$version@break-glass.quorumseal.json
    fi
    get "$name" | head -c $((64 << 20)) >"$1"
}

fetch_with_retries() { # The web server may need a few seconds to serve a file that was just published.
    for pause in 1 2 4 8 16; do
        if fetch "$1" 2>/dev/null; then return; fi
        sleep "$pause"
    done
    fetch "$1" || stop 5 "Could not download ${1##*/} from $PUBLISHED.
To see which approvals are missing, run \`quorumseal show $PRODUCT@$version\`."
}

[[ $WAIT =~ ^[0-9]{1,5}$ ]] || stop 2 "The wait setting must be a whole number of minutes."

# Require a recent status file. Otherwise, the web server could replay a status file from before a revocation, or from
# before a signer was removed.
max_age=$(tr -d ' \t\r\n' <"$pinned/trust.json" | sed -En 's/.*"max_witnessed_age_seconds":([0-9]{1,5})[,}].*/\1/p')
if ! grep -Eq '"status_required" *: *true' "$pinned/trust.json" || [ -z "$max_age" ] || [ "$max_age" -gt 14400 ]; then
    stop 2 'This trust.json would accept an old status file, which could hide a revocation.
Set "status_required": true and "max_witnessed_age_seconds": 14400 (four hours) or less in it.'
fi

program=quorumseal-verify-$(uname -sm | tr '[:upper:] ' '[:lower:]-' | sed 's/x86_64/amd64/; s/aarch64/arm64/')
[ -f "$pinned/$program" ] || stop 2 "This runner needs $program, which deploy/github-action/build did not build."
sum=$(if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi <"$pinned/$program")
grep -qxF "${sum%% *}  $program" "$pinned/SHA256SUMS" || stop 2 "$program does not match its digest in SHA256SUMS."
[ -x "$pinned/$program" ] || chmod +x "$pinned/$program" # Uploading a file can remove its executable bit.

# Wait for the bundle to appear. Its presence proves nothing until it is verified below.
for ((attempts = 10#$WAIT * 4; attempts > 0; attempts--)); do
    if fetch "$bundle" 2>/dev/null; then break; fi
    sleep 15
done
fetch_with_retries "$bundle"
fetch_with_retries "$status"

arguments=(--product "$PRODUCT" --version "$version" --trust "$pinned/trust.json" --bundle "$bundle" --status "$status")
if [ "$ALLOW_BREAK_GLASS" = true ]; then arguments+=(--allow-break-glass); fi
screen=$("$pinned/$program" "${arguments[@]}" -- "$ARTIFACTS" 2>&1) || {
    code=$?
    [[ $screen != *'[status.stale]' ]] || screen+="
This job needs a status file that witnesses confirmed within the last $((max_age / 60)) minutes.
The coordinator logs a status after each release. It also logs one every hour, but only if a machine signer is a witness.
If no machine signer is a witness, add one to members under [witnesses] with \`quorumseal policy edit\`.
Keep \`quorumseal agent run\` running on enough witnesses, check that $PUBLISHED is up to date, and run this job again."
    stop "$code" "$screen"
}

# Reject demo releases here, because the signed format and the Go verifier have no concept of a demo. A verified bundle
# is canonical JSON. Only its unsigned notes could contain a second "policy" field, and they come before the real
# field, so the last match is the real policy.
policy=$(grep -ao '"policy":{"payload":"[^"]*' "$bundle" | tail -n 1 | cut -d '"' -f 6 | base64 -d)
[[ $policy != *'"drill":true'* ]] || stop 3 "$PRODUCT $version is a demo release, in which one person has all the keys."

if [ $# = 2 ]; then "$pinned/$program" --json "${arguments[@]}" -- "$ARTIFACTS" >"$2"; fi
echo "$screen"
