# shellcheck shell=bash
# The functions with which as-coordinator and as-agent protect root from a compromised service.

# Copies text without buffering, so that prompts appear. Escape sequences could make a terminal type commands or change
# the clipboard, so their control characters are replaced. The copy then fails, because the data is no longer intact.
copy_text() {
    local LC_ALL=C.UTF-8
    local remaining=100000
    local status=0
    local character

    while IFS= read -r -d '' -n 1 character; do
        case $character in
        [[:print:]] | $'\n' | $'\r' | $'\t' | $'\b')
            printf %s "$character" || return
            ;;
        *)
            printf '?'
            status=1
            ;;
        esac

        # Endless text would fill the disk with a log, or with the mail from cron.
        remaining=$((remaining - 1))
        if [ "$remaining" = 0 ]; then
            status=1
            break
        fi
    done

    if [ "$status" != 0 ]; then
        printf '\nThe output is incomplete, because it is too long or is not plain text. To save it, add >FILE.\n' >&2
    fi
    return "$status"
}

# Only a regular file receives arbitrary bytes, because a pipe often ends at a terminal too.
copy_output() {
    if [ -f /dev/stdout ]; then
        cat
    else
        copy_text
    fi
}

# Runs a command whose output goes through pipes, so that it never gets hold of root's terminal or output file.
relay_output() {
    { "$@" 2>&1 >&3 3>&- | copy_text >&2; } 3>&1 | copy_output
}

# Prints the settings of an installed service and its drop-in files, except those about starting and stopping it.
read_service_settings() {
    systemctl cat "$1" |
        awk '{ sub(/^[ \t]+/, "") } /^\[/ { section = $1; next } section == "[Service]" && /^[^#;]/' |
        grep -Ev '^(Type|Exec(Condition|Start|Reload|Stop)|Restart|Timeout|RuntimeDirectory|Standard)'
}
