# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Every target script reads this file first. It provides the temporary directory $scratch, and the functions
# below.
set -euo pipefail

scratch=$(mktemp -d)
refused=

# Exit code 65 promises that nothing changed. A tool that happens to exit with 65 must not make that promise.
finish() {
    local code=$?
    rm -rf "$scratch"
    if [ "$code" = 65 ] && [ -z "$refused" ]; then exit 1; fi
}
trap finish EXIT

fail() { # MESSAGE...: Reports a failure after which the publisher tries again.
    echo "Failed: $*" >&2
    exit 1
}

refuse() { # MESSAGE...: Reports that a retry cannot help. Call this only before anything has changed.
    echo "Refused: $* Nothing was changed." >&2
    refused=yes
    exit 65
}

refuse_existing() { # WHAT DIFFERENCES: Refuses a version that the target already has with other content.
    refuse "$1, and it differs from the approved release:
$2
Find out who put it there, and treat the target's credentials as stolen until you know. Then decide whether to
remove it and run \"quorumseal publish $QUORUMSEAL_PRODUCT@$QUORUMSEAL_VERSION\", or to release a new version."
}

check_distinct_names() { # FILE...: Refuses files from different directories that have the same base name.
    local twice
    twice=$(printf '%s\n' "${@##*/}" | LC_ALL=C sort | LC_ALL=C uniq -d)
    [ -z "$twice" ] || refuse "Several files are named $twice. Narrow the target's files in the policy."
}

npm_tag() { # Prints the dist-tag of this release. Only the highest version may become "latest".
    if [ -n "${QUORUMSEAL_LATEST:-}" ]; then
        echo latest
    elif [[ $QUORUMSEAL_VERSION = *-* ]]; then
        echo next
    else
        echo maintenance
    fi
}
