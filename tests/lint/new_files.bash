# shellcheck shell=bash
# Sourced by the checks that apply to new files only.

# Other releases of the formatters and linters demand other things, and no file could satisfy all.
needs_debian_12() {
    grep -qx VERSION_CODENAME=bookworm /etc/os-release && return
    echo "the style is that of Debian 12's formatters and linters"
    exit 77
}

# new_files LIST PATTERN: the files below the working directory whose path matches the extended
# regular expression, and which the file LIST does not name.
new_files() {
    local name
    declare -A old=()
    while read -r name; do
        [ -e "$name" ] || { echo "$1 names \"$name\", which is gone" >&2; return 1; }
        old[$name]=1
    done <"$1"
    find . \( -path './build*' -o -path ./.git \) -prune -o -type f -printf '%P\n' | sort |
        while read -r name; do
            [[ ! $name =~ $2 || ${old[$name]:-} ]] || echo "$name"
        done
}
