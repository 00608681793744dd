# Completion for fish. `quorumfs __suggest` says what may stand there (fs/cmd/cli/suggest.h).

function __quorumfs_suggest
    set -l words (commandline -opc)
    set -l typed (commandline -ct)
    set -l lines ($words[1] __suggest $words[2..] "$typed" 2>/dev/null)
    switch "$lines[1]"
        case files directories
            set -l option (string match -r -- '^[a-z,-]+=' "$typed")
            set -l path (string replace -r -- '^[a-z,-]+=' '' "$typed")
            if test $lines[1] = files
                __fish_complete_path "$path"
            else
                __fish_complete_directories "$path" ''
            end | string replace -r -- '^' "$option"
        case 'command *'
            set -l first (math (string replace 'command ' '' $lines[1]) + 2)
            complete -C (string join -- ' ' (string escape -- $words[$first..]) "$typed")
        case words
            string join -- \n $lines[2..]
    end
end

complete -c quorumfs -f -a '(__quorumfs_suggest)'
