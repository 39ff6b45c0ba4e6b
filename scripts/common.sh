# shellcheck shell=sh
# Functions that scripts/environment and scripts/install share. Both run in the source directory.

stop() { # SENTENCE COMMAND
    printf '%s\n  %s\n' "$1" "$2" >&2
    exit 2
}

is_supported() { "$1" -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; }

find_python() {
    for candidate in "${PYTHON:-}" python3.11 python3 python3.14 python3.13 python3.12 .venv/bin/python; do
        if is_supported "$candidate"; then
            echo "$candidate"
            return
        fi
    done
    stop "Quorumseal needs Python 3.11 or later, which this command downloads if you run it in $PWD:" \
        "python3 -m pip install --require-hashes -r requirements/uv.txt && python3 -m uv venv --clear --seed --python '>=3.11' .venv"
}

# Debian and Ubuntu ship ensurepip in a separate package.
check_ensurepip() { # PYTHON
    if ! "$1" -I -c 'import ensurepip' 2>/dev/null; then
        minor=$("$1" -c 'import sys; print(sys.version_info.minor)')
        stop "This Python cannot install packages until you run this command:" "sudo apt install python3.$minor-venv"
    fi
}
