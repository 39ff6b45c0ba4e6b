# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Every target script reads this file first. It provides the temporary directory $scratch, and the functions
# below.
set -euo pipefail

scratch=$(mktemp -d)
reported=

# These exit codes each make a promise to the publisher. A tool that happens to exit with one must not make it.
finish() {
    local code=$?
    rm -rf "$scratch"
    if [[ $code =~ ^(65|66|67|75|76)$ && $code != "$reported" ]]; then exit 1; fi
}
trap finish EXIT

exit_with() { # CODE MESSAGE: Exits with one of those codes on purpose. This does not work in a subshell.
    echo "$2" >&2
    reported=$1
    exit "$1"
}

fail() { # MESSAGE...: Reports a failure after which the publisher tries again.
    echo "Failed: $*" >&2
    exit 1
}

refuse() { # MESSAGE...: Reports that a retry cannot help. Call this only before anything has changed.
    exit_with 65 "Refused: $* Nothing was changed."
}

give_up() { # MESSAGE...: Reports that a retry cannot help, and that some files may be public.
    exit_with 67 "Failed: $*"
}

submitted() { # MESSAGE...: Reports that the registry accepted every file, but does not serve them yet.
    exit_with 75 "Waiting: $*"
}

awaits_person() { # MESSAGE...: Reports that a person must act at the registry to deliver or withdraw the version.
    exit_with 76 "Waiting: $*"
}

absent() { # MESSAGE...: Reports that a withdrawal found no such version, and that no stage or relay is outstanding.
    exit_with 66 "$*"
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

# Prints a line for each difference, and fails if it cannot compare. Each approved name must be a regular file with the
# approved bytes, and no other name may exist. BusyBox's diff cannot check that, because it exits with 0 if a
# directory or a pipe has replaced a file. A symbolic link could lead other readers to other bytes.
list_differences() ( # APPROVED-DIRECTORY SERVED-DIRECTORY [IGNORED-NAME]
    local path name
    shopt -s dotglob nullglob
    ls "$1/" "$2/" >/dev/null || return # A pattern would treat an unreadable directory as an empty one.

    for path in "$1"/*; do
        name=${path##*/}
        [ "$name" != "${3:-}" ] || continue
        if [[ -f $2/$name && ! -L $2/$name ]]; then
            cmp -s "$path" "$2/$name" && continue
            [ $? = 1 ] || { echo "Could not compare $name." >&2 && return 1; }
            echo "Files approved/$name and served/$name differ"
        else
            echo "Missing, or not a regular file: served/$name"
        fi
    done

    for path in "$2"/*; do
        name=${path##*/}
        [[ $name = "${3:-}" || -e $1/$name ]] || printf 'Only in served: %q\n' "$name"
    done
)

npm_tag() { # Prints the dist-tag of this release. Only the highest version may become "latest".
    if [ -n "${QUORUMSEAL_LATEST:-}" ]; then
        echo latest
    elif [[ $QUORUMSEAL_VERSION = *-* ]]; then
        echo next
    else
        echo maintenance
    fi
}
