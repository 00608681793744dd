# Completion for bash, with the package bash-completion. `quorumfs __complete` lists the commands and
# what each takes (fs/cmd/cli/help.h). Settings and their values come from `quorumfs __suggest`.

# _quorumfs_settable PROGRAM [NAME]: what `config set` takes next; `FILE` if it is a file
_quorumfs_settable() {
    "$1" __suggest config set "${@:2}" '' | sed '1s/^files$/FILE/; 1{/^words$/d}; s/\t.*//'
}

_quorumfs_mounts() {
    findmnt -rno TARGET -t fuse.quorumfs
}

# Ids and names, if they have only harmless characters.
_quorumfs_readers() {
    local mount
    _quorumfs_mounts | while read -r mount; do
        timeout 3 cut -d' ' -f1,2 "$mount/.quorum/readers"
    done 2>/dev/null | tr ' ' '\n' | grep -xE '[[:alnum:]._-]+'
}

# _quorumfs_control DIR [OPTION]: the names in DIR of .quorum that have only harmless characters
_quorumfs_control() {
    local mount
    _quorumfs_mounts | while read -r mount; do
        timeout 1 ls -b "${@:2}" "$mount/.quorum/$1"
    done 2>/dev/null | grep -xE '[[:alnum:]._:@+-]+/?'
}

# Prints the arguments before `cur` that are neither options nor their values, nor a mount point.
_quorumfs_given() {
    local i
    for ((i = 2; i < cword; i++)); do
        [[ ${words[i]} == [-/]* || $(_quorumfs_listed "option ${words[i - 1]}") ]] || printf '%s\n' "${words[i]}"
    done
}

# _quorumfs_kind PROGRAM KIND [OPTION]: sets `allowed` for a word or a value. compgen expands that
# list, so it gets only names with harmless characters.
_quorumfs_kind() {
    local given dir=${cur%"${cur##*/}"}
    mapfile -t given < <(_quorumfs_given)
    case $2 in
        MOUNTPOINT) allowed=$(_quorumfs_mounts) ;;
        DIR | FILE) allowed=$2 ;;
        SUBCOMMAND) allowed=$("$1" __complete) ;;
        USER) allowed=$(compgen -u | grep -xE '[[:alnum:]._-]+') ;;
        READER) allowed=$(_quorumfs_readers) ;;
        VALUE) allowed=$(_quorumfs_settable "$1" "${3#--}") ;;
        SETTING)
            case ${#given[@]}:${given[0]-} in
                1:set) allowed=$(_quorumfs_settable "$1") ;;
                0: | 1:get) allowed=$("$1" config 2>/dev/null | cut -d' ' -f1) ;;
                1:* | 2:set) _quorumfs_kind "$1" VALUE "${given[-1]}" ;;
            esac
            ((${#given[@]})) || allowed+=' list get set'
            ;;
        TOKEN)
            case ${given[*]} in
                '') allowed='create list update rotate revoke' ;;
                update | rotate | revoke)
                    allowed=$("$1" token list --json 2>/dev/null | grep -oE '"name":"[[:alnum:]._-]+"' | cut -d'"' -f4)
                    ;;
            esac
            ;;
        LOCK) allowed=$(_quorumfs_control locks) ;;
        LEASE) allowed=$(_quorumfs_control leases) ;;
        CONTROL)
            [[ ${#given[@]} != 0 || $dir == *[^[:alnum:]./_-]* ]] ||
                allowed=$(_quorumfs_control "$dir" -p | sed "s,^,$dir,")
            ;;
        MEMBER)
            allowed=$("$1" status --json 2>/dev/null | grep -oE '"id":[0-9]+,"host":"[[:alnum:]._-]*' |
                sed -E 's/"id":|"host":"//g; s/,/ /'; _quorumfs_readers)
            ;;
        [[:lower:]]*) allowed=${2//|/ } ;; # the values themselves, as yes|no
    esac
}

# _quorumfs_listed BEGINNING: the next word in each line of `takes` that begins so
_quorumfs_listed() {
    local line
    while read -r line; do
        [[ $line == "$1 "* ]] || continue
        line=${line#"$1 "}
        printf '%s\n' "${line%% *}"
    done <<<"$takes"
}

# _quorumfs_words PROGRAM: sets `allowed`, and `word`, the part of `cur` that is to become one of them
_quorumfs_words() {
    local kind name mount_options=
    kind=$(_quorumfs_listed "option $prev")
    word=$cur
    [[ $prev != -o ]] || mount_options=$(_quorumfs_listed -o)
    [[ ! $mount_options ]] || word=${cur##*,}
    if [[ $cword == 1 ]]; then
        _quorumfs_kind "$1" SUBCOMMAND
    elif [[ $word == --*=* || $mount_options && $word == *=* ]]; then
        name=${word%%=*} word=${word#*=}
        _quorumfs_kind "$1" "$(_quorumfs_listed "option --${name#--}")" "$name"
        [[ ! $mount_options ]] || allowed=${allowed##*,*} # such a value cannot be given there
    elif [[ $mount_options ]]; then
        allowed=$mount_options
    elif [[ $kind ]]; then
        _quorumfs_kind "$1" "$kind" "$prev"
    elif [[ $cur == -* ]]; then
        allowed=$(_quorumfs_listed option)
    else
        _quorumfs_kind "$1" "$(_quorumfs_listed word)"
    fi
}

_quorumfs() {
    local cur prev words cword word takes allowed= breaks=${COMP_WORDBREAKS//[^=:]/}
    _get_comp_words_by_ref -n =: cur prev words cword
    takes=$("$1" __complete "${words[@]:1:cword > 2 ? 2 : 1}" 2>/dev/null)
    if [[ $(_quorumfs_listed runs) ]]; then
        local i
        for ((i = 3; i < COMP_CWORD; i++)); do
            [[ ${COMP_WORDS[i]} != -- ]] || { _command_offset $((i + 1)); return; }
        done
    fi
    _quorumfs_words "$1"
    case $allowed in
        DIR) _filedir -d ;;
        FILE) cur=$word; _filedir ;;
        *) mapfile -t COMPREPLY < <(compgen -P "${cur%"$word"}" -W "$allowed" -- "$word") ;;
    esac
    [[ ${#COMPREPLY[@]} != 1 || ${COMPREPLY[0]} != *[=/] ]] || compopt -o nospace
    # Readline replaces only what is behind the last of these.
    [[ ! $breaks ]] || COMPREPLY=("${COMPREPLY[@]#"${cur%"${cur##*["$breaks"]}"}"}")
} &&
    complete -F _quorumfs quorumfs
