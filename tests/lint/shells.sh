#!/bin/bash
# shells.sh ROOT QUORUMFS: what zsh and fish offer when TAB is pressed.
set -euo pipefail
root=$1
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
mkdir -p "$tmp"/{bin,functions,work/data}
touch "$tmp/work/"{cert,draft}
ln -s "$(realpath "$2")" "$tmp/bin/quorumfs"
cp "$root/fs/quorumfs.zsh" "$tmp/functions/_quorumfs"
cp "$root/fs/quorumfs.fish" "$tmp/functions/"
export PATH=$tmp/bin:$PATH HOME=$tmp LC_ALL=C.UTF-8
unset "${!XDG_@}" ZDOTDIR
cd "$tmp/work"

# Each line, and the words that it may end in.
cases=(
    'roll' 'rollback rollout'
    'mem' member
    'member rem' remove
    'help mov' move-leader
    'help lease rev' revoke
    'log --s' '--saves --since'
    'log -n 3 --rev' --revisions
    'publish -n ce' cert
    'version --v' --verbose
    'mount d' data
    'mount --reads l' 'leased linearizable local'
    'mount --reads=lo' --reads=local
    'mount --tls-ca=ce' --tls-ca=cert
    'mount --quo' --quota
    'mount -o ro,offline-reads=s' 'ro,offline-reads=stale'
    'init data --closed y' yes
    'token rev' revoke
    'config se' set
    'config set l' 'level log-level'
    'config set log-level d' debug
    'lock db -- quorumfs rollb' rollback
    'watch conf -- cat ce' cert
)

# These print a line for each case. fish also offers words that only contain what was typed.
ask_fish() {
    for ((i = 0; i < ${#cases[@]}; i += 2)); do
        # shellcheck disable=SC2016
        fish --no-config -c 'source $argv[1]; complete -C "quorumfs $argv[2]"' \
            "$tmp/functions/quorumfs.fish" "${cases[i]}" | cut -f1 |
            sed -n "s,/$,,; /^${cases[i]##* }/p" | sort | xargs
    done
}

# TAB puts in all matches, and the function prints those.
ask_zsh() {
    cat >"$tmp/.zshrc" <<END
fpath=($tmp/functions \$fpath)
autoload -Uz compinit && compinit -u -D
zle -C all complete-word _generic
zstyle ':completion:all:*' completer _all_matches _complete
zstyle ':completion:all:*' insert true
note() { print -r -- "\$BUFFER" >>$tmp/lines; BUFFER=; }
zle -N note
bindkey -e '^T' all '^N' note
END
    {
        for ((i = 0; i < ${#cases[@]}; i += 2)); do printf 'quorumfs %s\x14\x0e' "${cases[i]}"; done
        echo exit
    } | TERM=dumb timeout 120 script -qec 'zsh -d -i' /dev/null >"$tmp/log"
    for ((i = 0; i < ${#cases[@]}; i += 2)); do
        read -r line
        typed="quorumfs ${cases[i]}"
        xargs -n 1 <<<"${line#"${typed% *} "}" | sed 's,/$,,' | sort | xargs
    done <"$tmp/lines"
}

bad=0
ask_fish >"$tmp/fish"
ask_zsh >"$tmp/zsh"
for shell in fish zsh; do
    mapfile -t offered <"$tmp/$shell"
    for ((i = 0; i < ${#cases[@]}; i += 2)); do
        [ "${offered[i / 2]}" != "${cases[i + 1]}" ] || continue
        echo "$shell completes \"${cases[i]}\" with \"${offered[i / 2]}\", and not with \"${cases[i + 1]}\""
        bad=1
    done
done

touch 'two words'
# shellcheck disable=SC2016,SC2088
for typed in 'publish ~/work/ce:cert' 'publish $HOME/work/ce:cert' 'publish two\ w:words' \
    'mount ~/work/d:data/' 'mount $HOME/work/d:data/'; do
    fish --no-config -c 'source $argv[1]; complete -C "quorumfs $argv[2]"' \
        "$tmp/functions/quorumfs.fish" "${typed%:*}" >"$tmp/offered"
    grep -q "${typed#*:}" "$tmp/offered" && continue
    echo "fish does not complete \"${typed%:*}\""
    bad=1
done
exit $bad
