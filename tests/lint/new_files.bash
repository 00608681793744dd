# shellcheck shell=bash
# Sourced by the checks that apply to new files only.

# Other releases of the formatters and linters demand other things, and no file could satisfy all.
needs_debian_12() {
    grep -qx VERSION_CODENAME=bookworm /etc/os-release && return
    echo "1..0 # skip the style is that of Debian 12's formatters and linters"
    exit 77
}

# passed_files: the files that are still as in the commit that tests/lint/passed names. All files of
# that commit have passed, and checking them again takes three minutes of a processor. The hunt does
# so, because a change to one file can cause a warning in another. So does a change of the rules.
passed_files() {
    local commit
    local rules=(.clang-format .clang-tidy tests/lint/{format.sh,tidy.sh,tidy,unformatted})
    [[ ${QFS_LONG:-0} != 1 && -e tests/lint/passed ]] || return 0
    commit=$(<tests/lint/passed)
    if git diff --quiet "$commit" -- "${rules[@]}" 2>/dev/null; then
        comm -23 <(git ls-tree -r --name-only "$commit" | sort) \
            <(git diff --relative --no-renames --name-only "$commit" -- | sort)
    else
        echo "checking all files: git lacks the commit $commit, or the rules have changed since" >&2
    fi
}

# new_files LIST PATTERN: the files below the working directory whose path matches the extended
# regular expression, which the file LIST does not name, and which have not passed already.
new_files() {
    local name
    declare -A old=()
    while read -r name; do
        [ -e "$name" ] || { echo "$1 names \"$name\", which is gone" >&2; return 1; }
        old[$name]=1
    done <"$1"
    while read -r name; do old[$name]=1; done < <(passed_files)
    find . \( -path './build*' -o -path ./.git \) -prune -o -type f -printf '%P\n' | sort |
        while read -r name; do
            [[ ! $name =~ $2 || ${old[$name]:-} ]] || echo "$name"
        done
}
