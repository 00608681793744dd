#!/bin/bash
# completion.sh ROOT QUORUMFS: what bash makes of a command line when TAB is pressed; no command, option or setting of the program is missing.
set -euo pipefail
root=$1 quorumfs=$2
library=/usr/share/bash-completion/bash_completion
[ -e "$library" ] || { echo "there is no $library: apt-get install bash-completion"; exit 1; }
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
mkdir "$tmp/data"
touch "$tmp/cert"
bad=0

# For an interactive bash in which `quorumfs` only notes its arguments; the completion, which has COMP_LINE, asks the program itself.
cat >"$tmp/rc" <<END
. "$library"
. "$root/fs/quorumfs.bash"
quorumfs() { if [ -n "\${COMP_LINE:-}" ]; then "$quorumfs" "\$@"; else echo "\$*" >>"$tmp/lines"; fi; }
cd "$tmp"
END

# What each line becomes when all that may stand there is put in (ESC *).
lines=('' he 'help mo' 'mount da' 'mount --reads ' 'mount --reads=lo' 'mount -o ro,reads=local,insecure=' 'mount --tls-ca c'
    'init data --quota ' 'init --' 'mount -o ' 'log --' 'publish -n c' 'check c' 'log --json c' 'lock db -- ls c' 'join data --join-file c'
    'member add --re' 'stop --' 'publish --undo c' 'init data --closed ' 'member r' 'member add --u'
    'token r' 'config set log-level d' 'member add -o c'
    'config set ')
{ printf 'quorumfs %s\e*\n' "${lines[@]}"; echo exit; } |
    TERM=dumb INPUTRC=/dev/null timeout 60 script -qec "bash --noprofile --rcfile '$tmp/rc' -i" /dev/null >"$tmp/log" || true
mapfile -t became < <(sed 's/ *$//' "$tmp/lines")
[ ${#became[@]} = ${#lines[@]} ] || { cat "$tmp/log"; echo "${#became[@]} lines of ${#lines[@]} were completed"; exit 1; }

wanted=('announce backup check compact config control diff follow get help init invite join lease lock log ls member migrate mount move-leader protect publish put restore rm rollback rollout serve status stop token version wait watch wipe' help 'help mount move-leader' 'mount data' 'mount --reads cached leased linearizable local' 'mount --reads=local'
    'mount -o ro,reads=local,insecure=no yes' 'mount --tls-ca cert' 'init data --quota 2G'
    [11]='log --admin --follow --json --last --mount --no-pager --patch --revisions --saves --since --token-file --via' 'publish -n cert' 'check cert' 'log --json cert' 'lock db -- ls cert'
    'join data --join-file cert' 'member add --read-only --reader --reads' 'stop --end-holders --keep-mount --mount' 'publish --undo cert'
    'init data --closed no yes' 'member remove rotate-key' 'member add --uses'
    'token revoke rotate' 'config set log-level debug' 'member add -o cert'
    'config set closed election-timeout etcd-keys heartbeat level log-level max-value name quota retain session-ttl')
for i in "${!wanted[@]}"; do
    [ "${became[i]}" = "${wanted[i]}" ] || { echo "\"${lines[i]}\" becomes \"${became[i]}\" and not \"${wanted[i]}\""; bad=1; }
done

# offers LINE WORD...: each of them stands in what the line became
offers() {
    local word
    [ $# -gt 10 ] || { echo "there are too few words to look for: $1"; bad=1; }
    for word in "${@:2}"; do [[ " $1 " == *" $word "* ]] || { echo "completion lacks $word in: $1"; bad=1; }; done
}
settings=$("$quorumfs" init "$tmp/new" --none x 2>&1 | sed 's/.*allowed are //; s/ and for a new cluster//; s/,//g') || true
options=$(grep -rhoE '\{"[^"]+", GENERIC_[A-Z_]+' "$root/fs" | sed -nE '/IGNORE/d; s/\{"(.*)",.*/\1/p')
offers "${became[9]}" --id --cluster --listen --token $(printf -- '--%s ' $settings)
offers "${became[10]}" $options $(printf '%s= ' $settings)
exit $bad
