#!/usr/bin/env bash
# Fetches a release's bundle and status.json, and verifies its files.  The GitHub Action and the GitLab example run it.
# scripts/build-action puts this beside the verifiers and their SHA256SUMS; you add trust.json.
#
#   verify.sh DIRECTORY [ANSWER]    DIRECTORY gets bundle and status.json, and the file ANSWER the verifier's JSON
#
# It reads PRODUCT, VERSION, PUBLISHED, ARTIFACTS, ALLOW_BREAK_GLASS and WAIT, and ends with the verifier's exit code.
set -euo pipefail
# Not the released commit's directory: any committer can change that one, and signers would not notice.
pinned=$(dirname "$0")
version=${VERSION#v}
bundle=$1/$PRODUCT@$version.quorumseal.json status=$1/status.json

stop() { # CODE SENTENCE
    echo "$2" >&2
    exit "$1"
}

fetch() { # FILE
    local name=${1##*/}
    curl --fail --silent --show-error --globoff --location --max-time 30 --url "${PUBLISHED%/}/${name//+/%2B}" |
        head -c $((64 << 20)) >"$1"
}

fetch_patiently() { # The web server may need a few seconds to serve a file that was just published.
    for pause in 1 2 4 8 16; do
        if fetch "$1" 2>/dev/null; then return; fi
        sleep "$pause"
    done
    fetch "$1" || stop 5 "$PUBLISHED gave no ${1##*/}.
\`quorumseal show $PRODUCT@$version\` says which approvals are missing."
}

[[ $WAIT =~ ^[0-9]{1,5}$ ]] || stop 2 "wait is a number of minutes."

# Otherwise a publisher could serve a status from before a revocation, or from before somebody left.
max_age=$(tr -d ' \t\r\n' <"$pinned/trust.json" | sed -En 's/.*"max_witnessed_age_seconds":([0-9]{1,5})[,}].*/\1/p')
if ! grep -Eq '"status_required" *: *true' "$pinned/trust.json" || [ -z "$max_age" ] || [ "$max_age" -gt 14400 ]; then
    stop 2 'This trust.json would accept an old status file, which could hide a revocation.
Set "status_required": true and "max_witnessed_age_seconds": 14400 (four hours) or less in it.'
fi

program=quorumseal-verify-$(uname -sm | tr '[:upper:] ' '[:lower:]-' | sed 's/x86_64/amd64/; s/aarch64/arm64/')
[ -f "$pinned/$program" ] || stop 2 "This runner needs $program, which scripts/build-action did not build."
sum=$(if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi <"$pinned/$program")
grep -qxF "${sum%% *}  $program" "$pinned/SHA256SUMS" || stop 2 "$program is not the one that SHA256SUMS names."
[ -x "$pinned/$program" ] || chmod +x "$pinned/$program" # an upload loses the mode

for ((looks = 10#$WAIT * 4; looks > 0; looks--)); do # that it is there proves nothing yet
    if fetch "$bundle" 2>/dev/null; then break; fi
    sleep 15
done
fetch_patiently "$bundle"
fetch_patiently "$status"

words=(--product "$PRODUCT" --version "$version" --trust "$pinned/trust.json" --bundle "$bundle" --status "$status")
if [ "$ALLOW_BREAK_GLASS" = true ]; then words+=(--allow-break-glass); fi
screen=$("$pinned/$program" "${words[@]}" -- "$ARTIFACTS" 2>&1) || {
    code=$?
    [[ $screen != *'[status.stale]' ]] || screen+="
This job needs a status that witnesses confirmed within the last $((max_age / 60)) minutes.
The coordinator logs a status after each release, but hourly only if a machine is a witness.
If none is, add a machine to members under [witnesses] with \`quorumseal policy edit\`.
Keep \`quorumseal agent run\` running on enough witnesses, check that $PUBLISHED is up to date, and run this job again."
    stop "$code" "$screen"
}

# The format knows no demos, and so the verifier does not.  A verified bundle has one spelling, in which only its
# unsigned notes could name a policy, too, and they stand before the true one.
policy=$(grep -ao '"policy":{"payload":"[^"]*' "$bundle" | tail -n 1 | cut -d '"' -f 6 | base64 -d)
[[ $policy != *'"drill":true'* ]] || stop 3 "$PRODUCT $version is a demo, in which one person has all the keys."

if [ $# = 2 ]; then "$pinned/$program" --json "${words[@]}" -- "$ARTIFACTS" >"$2"; fi
echo "$screen"
