# shellcheck shell=sh
# Functions that scripts/environment and scripts/install share. Both run in the source directory.

stop() { # SENTENCE COMMAND
    printf '%s\n  %s\n' "$1" "$2" >&2
    exit 2
}

stop_for_another_python() { # PROBLEM
    # This command puts uv into a directory of its own, because the system's Python may refuse other packages.
    get_uv="python3 -m pip install --require-hashes --only-binary :all: --target build/uv -r requirements/uv.txt"
    stop "$1
The command below downloads Python 3.14. On Debian and Ubuntu, it needs the
package python3-pip. Run it in $PWD,
and then try again:" "$get_uv && build/uv/bin/uv venv --no-config --clear --python 3.14 .venv"
}

is_supported() { "$1" -c 'import sys; sys.exit(sys.version_info < (3, 14))' 2>/dev/null; }

# The pinned libraries have wheels for these versions. A later Python may lack some.
is_known() { "$1" -c 'import sys; sys.exit(not (3, 14) <= sys.version_info < (3, 16))' 2>/dev/null; }

find_python() {
    if is_supported "${PYTHON:-}"; then
        echo "$PYTHON"
        return
    fi

    for test in is_known is_supported; do
        for candidate in python3.14 python3 python3.15 .venv/bin/python; do
            if "$test" "$candidate"; then
                echo "$candidate"
                return
            fi
        done
    done

    # In this directory, pyenv offers only the version in .python-version, which the user may not have.
    if usual=$(cd / && python3 -I -c 'import sys; print(sys.executable)' 2>/dev/null) && is_supported "$usual"; then
        echo "$usual"
        return
    fi
    stop_for_another_python "Quorumseal needs Python 3.14 or later."
}

# Debian and Ubuntu ship ensurepip in a separate package.
check_ensurepip() { # PYTHON
    if ! "$1" -I -c 'import ensurepip' 2>/dev/null; then
        minor=$("$1" -c 'import sys; print(sys.version_info.minor)')
        stop "This Python cannot install packages until you run this command:" "sudo apt install python3.$minor-venv"
    fi
}

# Stops with a short explanation if pip has failed because a library has no wheel. Any other failure is the caller's.
check_wheels_exist() { # PYTHON OUTPUT_OF_PIP
    case $2 in
        # pip also finds no wheel if it cannot reach the index or log in, but it then warns first.
        *WARNING* | *"DO NOT MATCH THE HASHES"*) return ;;
    esac
    library=$(printf '%s\n' "$2" | sed -n 's/.*No matching distribution found for \([^ ;]*\).*/\1/p')
    if [ -z "$library" ]; then
        return
    fi

    problem="The package index has no wheel of $library for $("$1" --version) on $(uname -sm)."
    if ! is_known "$1"; then
        stop_for_another_python "$problem"
    fi
    stop "$problem
Use a recent Linux on x86-64 or arm64, and an index that has all of PyPI.
If you only verify releases, the standalone verifier needs no wheels:" "less $PWD/docs/install/go-verifier.md"
}
