# Completion for bash, with the package bash-completion. Commands, options, settings and values come from what `quorumfs help` prints;
# only the mount options stand here. tests/lint/completion.sh compares.

_quorumfs_mount_options='create nocreate protect noprotect show-control ro rw allow_other default_permissions noexec noatime nodiratime sync dirsync nosymfollow'

# _quorumfs_settings HELP: their names
_quorumfs_settings() {
    sed -nE 's/^  ([a-z][a-z-]*)  .*/\1/p' <<<"$1"
}

# _quorumfs_values HELP NAME: what a setting may be, if these are some words, or else its default; `FILE` if it is a file
_quorumfs_values() {
    local text
    text=$(awk -v name="$2" '/^ ? ?[^ ]/ { on = $1 == name } on { $1 = $1; printf " %s", $0 }' <<<"$1")
    if [[ $text =~ \ (([a-z]+,\ )*)([a-z]+)\ or\ ([a-z]+)(;|$) ]]; then
        echo "${BASH_REMATCH[1]//,/} ${BASH_REMATCH[3]} ${BASH_REMATCH[4]}"
    elif [[ $text == *' path of a file'* || $2 == @(from|join-file|?(to-)@(key|cert|cacert)) ]]; then
        echo FILE
    elif [[ $text =~ \;\ default\ (.*) ]]; then
        echo "${BASH_REMATCH[1]}"
    fi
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

# _quorumfs_argument PROGRAM: sets `allowed` for a word that is no option. compgen expands that
# list, so it gets only names with harmless characters.
_quorumfs_argument() {
    local mount
    case ${words[1]} in
        status | invite | stop) allowed=$(_quorumfs_mounts) ;;
        mount | init) allowed=DIR ;;
        config) allowed=$("$1" config 2>/dev/null | cut -d' ' -f1) ;;
        lock)
            allowed=$(_quorumfs_mounts | while read -r mount; do
                timeout 1 ls -b "$mount/.quorum/locks"
            done 2>/dev/null | grep -xE '[[:alnum:]._:@+-]+')
            ;;
        remove)
            allowed=$("$1" status --json 2>/dev/null | grep -oE '"id":[0-9]+,"host":"[[:alnum:]._-]*' |
                sed -E 's/"id":|"host":"//g; s/,/ /'; _quorumfs_readers)
            ;;
        *) allowed=FILE ;;
    esac
}

# _quorumfs_words PROGRAM: sets `allowed`, and `word`, the part of `cur` that is to become one of them
_quorumfs_words() {
    local help name
    help=$("$1" help "${words[1]}" 2>/dev/null) || help=$("$1" help)
    word=$cur
    [[ $prev != -o ]] || word=${cur##*,}
    if [[ $cword == 1 || ${words[1]} == help ]]; then
        allowed=$(sed -nE 's/^(usage:|      ) quorumfs ([a-z]+).*/\2/p' <<<"$help")
    elif [[ $prev == --mount ]]; then
        allowed=$(_quorumfs_mounts)
    elif [[ ${words[1]} == status && $prev == --reader ]]; then
        allowed=$(_quorumfs_readers)
    elif [[ $prev == --?* && $prev != *=* && $prev != --@(json|wait|dry-run|follow|patch|reader|readers|leaf|read-only|once|replace) ]]; then
        allowed=$(_quorumfs_values "$help" "${prev#--}")
    elif [[ $word == --*=* || $prev == -o && $word == *=* ]]; then
        name=${word%%=*} word=${word#*=}
        allowed=$(_quorumfs_values "$help" "${name#--}")
        [[ $prev != -o ]] || allowed=${allowed##*,*} # such a value cannot be given there
    elif [[ $prev == -o ]]; then
        allowed="$_quorumfs_mount_options $(_quorumfs_settings "$help" | sed 's/$/=/')"
    elif [[ $cur == -* ]]; then
        allowed="$(grep -owE -- '--[a-z-]+|-[a-z]' <<<"$help") $(_quorumfs_settings "$help" | sed 's/^/--/')"
    else
        _quorumfs_argument "$1"
    fi
}

_quorumfs() {
    local cur prev words cword word allowed= breaks=${COMP_WORDBREAKS//[^=:]/}
    _get_comp_words_by_ref -n =: cur prev words cword
    if [[ ${words[1]} == @(lock|announce) ]]; then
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
    [[ ${#COMPREPLY[@]} != 1 || ${COMPREPLY[0]} != *= ]] || compopt -o nospace
    # Readline replaces only what is behind the last of these.
    [[ ! $breaks ]] || COMPREPLY=("${COMPREPLY[@]#"${cur%"${cur##*["$breaks"]}"}"}")
} &&
    complete -F _quorumfs quorumfs
