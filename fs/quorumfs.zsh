#compdef quorumfs
# Completion for zsh. `quorumfs __suggest` says what may stand there (fs/cmd/cli/suggest.h).

local -a lines whole unfinished
local line word entry

lines=("${(@f)$(${(Q)~words[1]} __suggest "${(@Q)words[2,CURRENT-1]}" "${(Q)PREFIX}" 2>/dev/null)}")
case $lines[1] in
    files | directories)
        compset -P '(--[a-z-]#|*,[a-z-]#|[a-z-]#)='
        if [[ $lines[1] == files ]]; then _files; else _files -/; fi
        ;;
    command\ <->)
        shift $((${lines[1]#command } + 1)) words
        ((CURRENT -= ${lines[1]#command } + 1))
        _normal
        ;;
    words)
        for line in "${(@)lines[2,-1]}"; do
            word=${line%%$'\t'*}
            entry=${${word//\\/\\\\}//:/\\:}
            [[ $line == "$word" ]] || entry+=:${line#*$'\t'}
            if [[ $word == *[=/] ]]; then unfinished+=("$entry"); else whole+=("$entry"); fi
        done
        _describe argument whole -- unfinished -S ''
        ;;
    *) return 1 ;;
esac
