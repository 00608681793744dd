# Completion for fish. `quorumfs __suggest` says what may stand there (fs/cmd/cli/suggest.h).

function __quorumfs_ask
    set -l words (commandline -opc)
    set -l typed (commandline -ct)
    # commandline expands nothing.
    set -l program $words[1]
    string match -q -- '~/*' $program; and set program $HOME(string sub -s 2 -- $program)
    type -q -- $program; or set program quorumfs
    type -q -- $program; and $program __suggest $words[2..] "$typed" 2>/dev/null
end

function __quorumfs_wants_files
    set -l lines (__quorumfs_ask)
    test "$lines[1]" = files
end

function __quorumfs_suggest
    set -l words (commandline -opc)
    set -l typed (commandline -ct)
    set -l lines (__quorumfs_ask)
    switch "$lines[1]"
        case directories
            set -l option (string match -r -- '^[a-z,-]+=' "$typed")
            set -l path (string replace -r -- '^[a-z,-]+=' '' "$typed")
            __fish_complete_directories "$path" '' | string replace -r -- '^' "$option"
        case 'command *'
            set -l first (math (string replace 'command ' '' $lines[1]) + 2)
            complete -C (string join -- ' ' (string escape -- $words[$first..]) "$typed")
        case words
            string join -- \n $lines[2..]
    end
end

complete -c quorumfs -f -a '(__quorumfs_suggest)'
# fish's own completion of files knows ~, variables and escapes.
complete -c quorumfs -n __quorumfs_wants_files -F
