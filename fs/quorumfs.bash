# Completion for bash, with the package bash-completion. `quorumfs __suggest` says what may stand
# there (fs/cmd/cli/suggest.h). Names are anybody's text, so they never reach eval or compgen -W.

# _quorumfs_unquote TYPED: sets `text` to what that stands for, and `quote` to the one that is open
_quorumfs_unquote() {
    local i c
    text='' quote=''
    for ((i = 0; i < ${#1}; i++)); do
        c=${1:i:1}
        case $quote$c in
            \' | \") quote=$c ;;
            \'\' | \"\") quote= ;;
            \\ | \"\\) i=$((i + 1)) text+=${1:i:1} ;;
            *) text+=$c ;;
        esac
    done
}

# $2 is the end of the current word, which readline replaces.
_quorumfs() {
    local cur words cword text quote word i args=() lines=()
    _get_comp_words_by_ref -n "=:@" cur words cword
    for word in "${words[@]:1:cword-1}" "$cur"; do
        _quorumfs_unquote "$word"
        args+=("$text")
    done
    mapfile -t lines < <("${1/#\~\//"$HOME"/}" __suggest "${args[@]}" 2>/dev/null)
    COMPREPLY=()
    case ${lines[0]-} in
        files) compopt -o default ;;
        directories) compopt -o dirnames ;;
        command\ *)
            for ((i = 2; i < COMP_CWORD; i++)); do [[ ${COMP_WORDS[i]} != -- ]] || break; done
            _command_offset $((i + 1))
            ;;
        words)
            _quorumfs_unquote "${cur%"$2"}"
            for word in "${lines[@]:1}"; do
                word=${word%%$'\t'*}
                [[ $word == "${args[-1]}"* ]] || continue
                word=${word#"$text"}
                case $quote$word in
                    \'*\'* | \"*[\"\$\`\\!]*) [[ ! $quote ]] || continue ;;
                esac
                [[ $quote || $word != *[^[:alnum:]_.,/=:@+-]* ]] || printf -v word %q "$word"
                COMPREPLY+=("$word")
            done
            [[ ${#COMPREPLY[@]} != 1 || ${COMPREPLY[0]} != *[=/] ]] || compopt -o nospace
            ;;
    esac
} &&
    complete -F _quorumfs quorumfs
