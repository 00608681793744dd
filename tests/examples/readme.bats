# What the README and the manual tell to type works as it stands, on a fresh tree, and works again. Every command of their `sh` blocks, and of the tables that
# say what to type, is run, except those in `not_here`. The machines are those of lib/machines.bash, with their own /mnt, /var/lib and /var/backups.
load ../lib/harness
load ../lib/netns
load ../lib/machines
# The machines share /etc with the host, so what a recipe writes there goes below their own /var/lib.
OWN_ETC='s,/etc/\(ssl/\)\?quorumfs,/var/lib&,g'
setup_file() {
    machines_file 4 || return 1
    local id
    HOME=$QFS_ROOT/home README=$(dirname "$QFS_EXAMPLES")/README.md MANUAL=$(dirname "$QFS_EXAMPLES")/fs/manual
    export HOME README MANUAL
    mkdir -p "$HOME/conf" "$QFS_ROOT/path"
    cp -r "$QFS_EXAMPLES" "$HOME/examples"
    ln -s "$QUORUMFS" "$QFS_ROOT/bin/quorumfs"
    echo 'listen 80;' >"$HOME/conf/site.conf"
    # What the user has: their own programs.
    for id in nginx my-server make job deploy.sh nightly.sh; do printf '#!/bin/sh\necho %s "$@"\n' "$id" >"$HOME/$id"; done
    printf '#!/bin/sh\necho %s\n' "'{\"kvs\":[{\"key\":\"L2Zyb20vZXRjZA==\",\"value\":\"dg==\"}]}'" >"$HOME/etcdctl"
    stand_ins
    chmod +x "$HOME"/* "$QFS_ROOT/path"/*
    for id in 1 2 3 4; do
        mkdir -p "$QFS_ROOT/of$id"/{mnt,lib,backups}
        at "$id" sh -c 'mount --bind "$1/mnt" /mnt && mount --bind "$1/lib" /var/lib && mount --bind "$1/backups" /var/backups' sh "$QFS_ROOT/of$id"
    done
}
teardown_file() { machines_file_end; }
teardown() {
    local id tree
    for id in 1 2 3 4; do
        for tree in $(at "$id" findmnt -rno TARGET -t fuse.quorumfs); do unmount "$tree" at "$id"; done
        at "$id" bash -c 'for lock in /var/lib/quorumfs*/*/lock; do [ ! -e "$lock" ] || flock -w 60 "$lock" true; done'
        [ ! -e "$QFS_ROOT/of$id/mnt/q" ] || chattr -i "$QFS_ROOT/of$id/mnt/q" # the unit protects it
        rm -rf "$QFS_ROOT/of$id"/{mnt,lib,backups}/*
    done
    rm -f "$QFS_ROOT/values"
}

# ---- Helpers --------------------------------------------------------------------------------------------------------------------

# Lines that are not run here, each with the reason.
not_here() {
    case $1 in
        'git clone <this repository>'*) ;;      # the user knows where it is from
        'cmake --install '*) ;;                 # lint/install does it
        'tests/run.sh '*) ;;                    # runs this test
        *) return 1 ;;
    esac
}

stand_ins() {
    # By its full name, so that what a killed test leaves is found.
    printf '#!/bin/sh\nexec "%s/bin/quorumfs" "$@"\n' "$QFS_ROOT" >"$QFS_ROOT/path/quorumfs"
    # What systemd does for quorumfs@NAME and quorumfs-join@NAME: it runs what the unit says.
    cat >"$QFS_ROOT/path/systemctl" <<E
#!/bin/bash
unit=\${!#} name=\${unit#*@}
if [[ \$* = *quorumfs-join@* ]]; then
    \$(sed -n 's|^ExecStart=/usr/bin/||p' '$QFS_EXAMPLES/systemd/quorumfs-join@.service' | sed "s|%i|\$name|g; $OWN_ETC") || exit
    [[ \$unit = quorumfs@* ]] || exit 0
fi
[ "\$1" != disable ] || set -- stop
if [[ \$1 = stop || \$1 = restart ]] && mountpoint -q "/mnt/\$name"; then
    kill "\$(cat "/var/lib/quorumfs/\$name/lock")" && flock -w 60 "/var/lib/quorumfs/\$name/lock" true || exit
fi
[ "\$1" != stop ] || exit 0
mkdir -p "/mnt/\$name"
exec \$(sed -n 's|^ExecStart=/usr/bin/||p' '$QFS_EXAMPLES/systemd/quorumfs@.service' | sed "s| -f | |; s|%i|\$name|g")
E
}

# blocks_of FILE DIRECTORY: each `sh` block becomes a file, named by its number and the heading above it. So does the code in the last column of the tables
# below "What to type" and "Coming from etcd".
blocks_of() {
    mkdir -p "$2"
    awk -v to="$2" '
        function type(line) {
            if (!inside) name = sprintf("%s/%02d %s", to, ++n, heading)
            inside = 1
            print line > name
        }
        /^```/ {fence = fence ? "" : $0; inside = 0; next}
        fence {if (fence == "```sh") type($0); next}
        /^##+ / {heading = $0; sub(/^#+ /, "", heading); gsub(/\//, "", heading)}
        /^\|/ && heading ~ /^(What to type|Coming from etcd)$/ {
            sub(/ \|$/, ""); sub(/.*\| /, "")
            columns = split($0, column, "`")
            for (i = 2; i < columns; i += 2) type(column[i])
            next
        }
        {inside = 0}' "$1"
}

# own_values FILE: in the place of a time and a revision of the past the user puts real ones: those at which the test first came to them.
own_values() {
    [ -e "$QFS_ROOT/values" ] || echo "s/2026-[0-9-]*T[0-9:]*Z/$(date -u +%FT%T.%1NZ)/; s/\<1042\>/$(at 1 cat /mnt/q/.quorum/revision)/" >"$QFS_ROOT/values"
    sed -i -f "$QFS_ROOT/values" "$1"
}

# type_at N FILE: types the lines there, but for what is not run here.
type_at() {
    local line typed
    typed=$(mktemp "$QFS_ROOT/typed.XXXXXX")
    while IFS= read -r line; do not_here "$line" || printf '%s\n' "$line"; done <"$2" | sed "$OWN_ETC" >"$typed"
    ! grep -q '\<1042\>' "$typed" || own_values "$typed"
    within 120 nsenter --net --mount --uts --target "$(cat "$QFS_ROOT/machine$1")" --wd="$HOME" -- \
        env -u QUORUMFS TMPDIR="$QFS_ROOT" PATH="$QFS_ROOT/path:$HOME:$HOME/examples:$PATH" bash "$BATS_TEST_DIRNAME/type.bash" "$typed" </dev/null 3>&- ||
        fail "on host$1, of the block \"$(basename "$2")\": $(cat "$typed")"
}

# mounted_at N yes|no: the tree is on /mnt/q there, or it is not.
mounted_at() {
    if [ "$2" = no ]; then
        ! at "$1" mountpoint -q /mnt/q || unmount /mnt/q at "$1"
    else
        at "$1" mountpoint -q /mnt/q || at "$1" "$QFS_ROOT/path/quorumfs" mount /var/lib/quorumfs/q /mnt/q
    fi
}

# type_blocks DIRECTORY: types each of its blocks twice, on one machine. The tree is mounted first, unless the block does that.
type_blocks() {
    local block again
    for block in "$1"/*; do
        for again in no yes; do
            if grep -q '^quorumfs mount' "$block"; then mounted_at 1 no; else mounted_at 1 yes; fi
            type_at 1 "$block"
        done
    done
}

# type_line N LINE [SED]: types lines there, after sed has changed them.
type_line() {
    printf '%s\n' "$2" | sed "${3:-}" >"$QFS_ROOT/line$1"
    type_at "$1" "$QFS_ROOT/line$1"
}

# recipe HEADING [N]: prints the Nth block, by default the first, of this section of the guide or of the page on etcd.
recipe() {
    [ -d "$QFS_ROOT/recipes" ] || blocks_of <(cat "$MANUAL"/{guide,etcd}.md) "$QFS_ROOT/recipes"
    local blocks=("$QFS_ROOT/recipes"/??" $1")
    cat "${blocks[${2:-1} - 1]}"
}

# follow N HEADING [BLOCK [SED]]: types a block of a recipe on machine N.
follow() {
    local lines
    lines=$(recipe "$2" "${3:-1}") && type_line "$1" "$lines" "${4:-}"
}

role_of() { at 1 cat "/mnt/q/.quorum/members/$1/role"; }
members() { at 1 ls /mnt/q/.quorum/members | paste -sd' '; }

add_machine() { # add_machine N: by the recipe, with an invitation from host1
    local line
    line=$(follow 1 'Add a member' 1) && follow "$1" 'Add a member' 2 "s/LINE/$line/"
}

cluster_of_three() {
    local id
    follow 1 'Create a cluster'
    for id in 2 3; do
        add_machine "$id"
        becomes "role of host$id" voter role_of "$id"
    done
    type_line 1 'echo hello > /mnt/q/greeting'
}

kill_member() { kill -9 "$(at "$1" cat /var/lib/quorumfs/q/lock)"; }

# ---- Tests ----------------------------------------------------------------------------------------------------------------------

@test "what the README types on one machine works, and again" {
    blocks_of "$README" "$QFS_ROOT/readme"
    rm "$QFS_ROOT/readme"/*'A cluster in five commands'
    (($(cat "$QFS_ROOT/readme"/* | wc -l) >= 12))
    mounted_at 1 yes
    type_line 1 'mkdir /mnt/q/conf; echo old > /mnt/q/conf/site.conf' # something to roll back to
    type_blocks "$QFS_ROOT/readme"
}

# bats test_tags=long
@test "the README's five commands make a cluster, on which its transcript is true" {
    local line id invitation= transcript reader
    blocks_of "$README" "$QFS_ROOT/five"
    while IFS= read -r -u 4 line; do
        for id in $(grep -o 'host[0-9]' <<<"${line#*# on }" | tr -d host); do
            type_line "$id" "$line" "s/LINE/$invitation/" >"$QFS_ROOT/said"
        done
        [[ $line != *' --join '* ]] || at 2 sh -c 'echo etcd = http://127.0.0.1:2379 >>/var/lib/quorumfs/q/quorumfs.conf'
        [[ $line != *' invite '* ]] || invitation=$(cat "$QFS_ROOT/said")
    done 4< <(cat "$QFS_ROOT/five"/*'A cluster in five commands')
    for id in 2 3; do becomes "role of host$id" voter role_of "$id"; done

    # The put is repeated until host2, which has to be waiting by then, has heard of it.
    transcript=$(sed -n '/^```console/,/^```/{/^```/!p}; /^## /q' "$README")
    at 2 timeout 60 bash -ec "$(sed -n 's/^host2\$ //p' <<<"$transcript")" >"$QFS_ROOT/shown" &
    reader=$!
    put_heard() { at 1 bash -ec "$(sed -n 's/^host1\$ //p' <<<"$transcript")" && [ -s "$QFS_ROOT/shown" ]; }
    wait_until 30 put_heard
    wait "$reader"
    same "what host2 shows" "$(cat "$QFS_ROOT/shown")" "$(grep -v '^host.\$ ' <<<"$transcript")"
}

# bats test_tags=long
@test "what the guide types on one machine works, and again" {
    blocks_of "$MANUAL/guide.md" "$QFS_ROOT/guide"
    rm "$QFS_ROOT/guide"/*{'Roll a change out','A secret was written by mistake','Create a cluster','Add a member','Mount on many machines','Replace a member','Move a member'} # other tests
    rm "$QFS_ROOT/guide"/*{'Bring readers to a restored cluster',Uninstall}
    (($(cat "$QFS_ROOT/guide"/* | wc -l) >= 80))
    # The table of etcd is typed in the root of the tree, and looks back at a file that is there from the beginning. Its last line compacts that revision.
    sed -i -e '1i cd /mnt/q' -e '/compact$/s/1042/$(cat .quorum\/compact)/' "$QFS_ROOT/guide"/*'Coming from etcd'
    mounted_at 1 yes
    type_line 1 'mkdir /mnt/q/app /mnt/q/conf; echo v > /mnt/q/app/conf'
    type_blocks "$QFS_ROOT/guide"
}

# bats test_tags=long
@test "the guide's recipes make a cluster, and replace a dead machine" {
    cluster_of_three
    kill_member 2
    follow 1 'Replace a member'
    add_machine 4
    becomes "what the fourth reads" hello at 4 cat /mnt/q/greeting
    same "members" "$(members)" '1 3 4'
}

# bats test_tags=long
@test "a cluster of one gets an address by the guide, and another machine joins it" {
    type_line 1 'quorumfs mount /var/lib/quorumfs/q /mnt/q; echo hello > /mnt/q/greeting; umount /mnt/q'
    type_line 1 'quorumfs mount /var/lib/quorumfs/q /mnt/q'
    wait_until 20 eval '[ "$(at 1 cat /mnt/q/.quorum/members/1/key)" ]'
    follow 1 'Add a member' 3
    add_machine 4
    becomes "what the newcomer reads" hello at 4 cat /mnt/q/greeting
}

# bats test_tags=long
@test "a machine becomes a reader by the guide, and is removed" {
    local line
    cluster_of_three
    line=$(follow 1 'Mount on many machines' 1)
    follow 4 'Mount on many machines' 2 "s/LINE/$line/"
    at 4 cat /mnt/q/.quorum/revision # every later read there is as fresh as this one
    same "what the reader reads" "$(at 4 cat /mnt/q/greeting)" hello
    same "members" "$(members)" '1 2 3'
    follow 1 'Mount on many machines' 3
    same "readers" "$(at 1 cat /mnt/q/.quorum/readers)" ''
}

# bats test_tags=long
@test "a reader comes to a restored cluster by the guide" {
    follow 1 'Create a cluster'
    follow 4 'Mount on many machines' 2 "s/LINE/$(follow 1 'Mount on many machines')/"
    follow 1 'Back up'
    follow 1 'Restore a backup'
    type_line 1 'echo restored > /mnt/q/greeting'
    follow 4 'Bring readers to a restored cluster' 1 "s/LINE/$(follow 1 'Mount on many machines')/"
    type_line 4 'flock -w 60 /var/lib/quorumfs/q/lock true; systemctl start quorumfs@q' # as Restart= does
    becomes "what the reader reads" restored at 4 cat /mnt/q/greeting
}

# bats test_tags=long
@test "another machine uses etcd's API by the manual" {
    follow 1 'Create a cluster'
    follow 1 'Serve other machines' 1
    follow 1 'Serve other machines' 2
    at 1 cp /var/lib/etc/ssl/quorumfs/etcd.pem "$HOME"
    follow 2 'Serve other machines' 3 "s,^etcdctl,$(command -v etcdctl)," # not the stand-in
    same "the key's file" "$(at 1 cat /mnt/q/app/conf)" v
}

# bats test_tags=long
@test "a member is uninstalled by the guide, and leaves nothing" {
    follow 1 'Create a cluster'
    follow 1 Uninstall
    same "what is left" "$(at 1 find /mnt /var/lib/quorumfs -mindepth 1)" ''
}

# bats test_tags=long
@test "a member moves to another address by the guide" {
    cluster_of_three
    at 3 ip address add 10.77.0.9/24 dev "$(at 3 ip -o route get 10.77.0.1 | awk '{print $3}')"
    follow 3 'Move a member' 1 's/10\.0\.0\.9/10.77.0.9/'
    becomes "its address" 10.77.0.9:7400 at 1 cat /mnt/q/.quorum/members/3/address
    type_line 1 'echo moved > /mnt/q/greeting'
    same "what it reads" "$(at 3 cat /mnt/q/greeting)" moved
}

# bats test_tags=long
@test "a cluster comes back by the guide, from a survivor and from a backup" {
    local id
    cluster_of_three
    follow 1 'Back up'
    type_line 1 'echo later > /mnt/q/greeting'
    for id in 2 3; do kill_member "$id"; done
    follow 1 'Recover from a lost majority'
    type_line 2 'mv /var/lib/quorumfs/q /var/lib/quorumfs/old'
    add_machine 2
    same "after the recovery" "$(at 2 cat /mnt/q/greeting)" later

    type_line 2 'systemctl stop quorumfs@q; mv /var/lib/quorumfs/q /var/lib/quorumfs/older'
    follow 1 'Restore a backup'
    add_machine 2
    same "after the restore" "$(at 2 cat /mnt/q/greeting)" hello
    at 3 umount /mnt/q
}

# bats test_tags=long
@test "what the quickstart and the three members say can be typed, and again" {
    local program again
    for program in quickstart three-members; do
        type_line 1 "examples/$program.sh" >"$QFS_ROOT/said"
        # Behind `Try, with M='/its/mount':` stand the lines, which use it.
        sed -n "/^Try/,/^\$/s/^    //p; s/^Try, with \(.*\):\$/\1/p" "$QFS_ROOT/said" >"$QFS_ROOT/$program says"
        (($(wc -l <"$QFS_ROOT/$program says") >= 6)) || fail "$(cat "$QFS_ROOT/said")"
        for again in no yes; do
            type_at 1 "$QFS_ROOT/$program says"
            rm -rf "$HOME/NEWDIR" # is a new one each time
        done
        type_line 1 "examples/$program.sh stop"
    done
}

# bats test_tags=long
@test "the examples of the reference pages work, and again" {
    local block
    blocks_of <(cat "$MANUAL"/{command,releases}.md) "$QFS_ROOT/command"
    blocks_of "$MANUAL/tree.md" "$QFS_ROOT/tree"
    (($(cat "$QFS_ROOT"/{command,tree}/* | wc -l) >= 8))
    # They are typed in the root of the tree. 1042 stands for a revision of app/conf.
    cat >"$QFS_ROOT/before" <<'END'
cd /mnt/q
mkdir -p app conf
echo 1 > app/conf
NEW=$(cat .quorum/revision)
END
    for block in "$QFS_ROOT/tree"/*; do
        sed -i -e 's/\<1042\>/"$NEW"/' -e "1e cat '$QFS_ROOT/before'" "$block"
    done
    type_blocks "$QFS_ROOT/tree"
    type_blocks "$QFS_ROOT/command"
}
