# shellcheck shell=bash
# Sourced by the checks that apply to new files only.

# new_files LIST PATTERN: the files below the working directory whose path matches the extended
# regular expression, and which the file LIST does not name. A file that was only moved to another
# folder is not new.
new_files() {
    local name
    declare -A old=() moved=()
    while read -r name; do
        if [ -e "$name" ]; then old[$name]=1; else moved[${name##*/}]=1; fi
    done <"$1"
    find . \( -path './build*' -o -path ./.git \) -prune -o -type f -printf '%P\n' | sort |
        while read -r name; do
            [[ ! $name =~ $2 || ${old[$name]:-}${moved[${name##*/}]:-} ]] || echo "$name"
        done
}
