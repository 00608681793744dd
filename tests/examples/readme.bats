# What the README and the man pages tell to type works as it stands, on a fresh tree, and works again: every command of their indented blocks, and of the
# tables that say what to type, is run, but for those that are named in `not_here`. The machines are those of lib/machines.bash, with /mnt, /var/lib and
# /var/backups of their own.
load ../lib/harness
load ../lib/netns
load ../lib/machines
setup_file() {
    machines_file 4 || return 1
    local id
    HOME=$QFS_ROOT/home README=$(dirname "$QFS_EXAMPLES")/README.md PAGES=$(dirname "$QFS_EXAMPLES")/fs/quorumfs
    export HOME README PAGES
    mkdir -p "$HOME/conf" "$QFS_ROOT/path"
    cp -r "$QFS_EXAMPLES" "$HOME/examples"
    ln -s "$QUORUMFS" "$QFS_ROOT/bin/quorumfs"
    echo 'listen 80;' >"$HOME/conf/site.conf"
    # What the reader has: programs of his own.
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
        'git clone <this repository>'*) ;;      # the reader knows where it is from
        'cmake -B build && cmake --build'* | 'cmake --install '*) ;; # it takes minutes: lint/configure and lint/install do it
        'tests/run.sh '*) ;;                    # runs this test
        *' fuse.quorumfs '*) ;;                 # a line of /etc/fstab: mount/start has such
        *' mount '*' -f -o nocreate') ;;        # stays in the foreground: examples/deployment has it, in the unit
        *' > .quorum/leader' | 'rmdir .quorum/members/'*) ;; # need others: cluster/members
        *' REVISION '* | 'quorumfs init DIR '* | 'see '* | 'chmod, '*) ;; # the reader knows what to put there
        *) return 1 ;;
    esac
}

stand_ins() {
    # By its full name, so that what a killed test leaves is found.
    printf '#!/bin/sh\nexec "%s/bin/quorumfs" "$@"\n' "$QFS_ROOT" >"$QFS_ROOT/path/quorumfs"
    # What systemd does for quorumfs@NAME: it runs what the unit says.
    cat >"$QFS_ROOT/path/systemctl" <<E
#!/bin/bash
unit=\${!#} name=\${unit#quorumfs@}
[ "\$1" != stop ] || exec umount "/mnt/\$name"
mkdir -p "/mnt/\$name"
exec \$(sed -n 's|^ExecStart=/usr/bin/||p' '$QFS_EXAMPLES/systemd/quorumfs@.service' | sed "s| -f | |; s|%i|\$name|g")
E
}

# blocks_of FILE DIRECTORY: each indented block becomes a file, named by its number and the heading above it; so does what a table says to type: in the README
# the commands of the last column below "What to type", in quorumfs(7) the last column below "COMING FROM ETCD".
blocks_of() {
    mkdir -p "$2"
    awk -v to="$2" '
        function type(line) {
            if (!inside) name = sprintf("%s/%02d %s", to, ++n, heading)
            inside = 1
            if (sub(/ \\e$/, "", line)) printf "%s ", line > name; else print line > name
        }
        /^## / {heading = substr($0, 4)}
        /^\.SH / {heading = substr($0, 5)}
        /^    / {sub(/^ +/, ""); type($0); next}
        /^\| .*`/ && heading == "What to type" {columns = split($0, column, "`"); for (i = 2; i < columns; i += 2) type(column[i]); next}
        /\|/ && heading == "COMING FROM ETCD" && !/^(    |etcdctl|tab)/ {sub(/^[^|]*\|/, ""); type($0); next}
        {inside = 0}' "$1"
}

# own_values FILE: in the place of a time and a revision of the past the reader puts his own: those at which the test first came to them.
own_values() {
    [ -e "$QFS_ROOT/values" ] || echo "s/2026-[0-9-]*T[0-9:]*Z/$(date -u +%FT%T.%1NZ)/; s/\<1042\>/$(at 1 cat /mnt/q/.quorum/revision)/" >"$QFS_ROOT/values"
    sed -i -f "$QFS_ROOT/values" "$1"
}

# type_at N FILE: types the lines there, but for what is not run here.
type_at() {
    local line typed
    typed=$(mktemp "$QFS_ROOT/typed.XXXXXX")
    while IFS= read -r line; do not_here "$line" || printf '%s\n' "$line"; done <"$2" >"$typed"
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

# ---- Tests ----------------------------------------------------------------------------------------------------------------------

# type_blocks DIRECTORY: each of its blocks, twice; the tree is mounted, if the block does not do it.
type_blocks() {
    local block again
    for block in "$1"/*; do
        [[ $block != *'SEVERAL MACHINES' ]] || continue
        for again in no yes; do
            if grep -q '^quorumfs mount' "$block"; then mounted_at 1 no; else mounted_at 1 yes; fi
            type_at 1 "$block"
        done
    done
}

@test "what the README types works, and again" {
    blocks_of "$README" "$QFS_ROOT/readme"
    same "lines" "$(($(cat "$QFS_ROOT/readme"/* | wc -l) >= 20))" 1
    type_blocks "$QFS_ROOT/readme"
}

# bats test_tags=long
@test "what quorumfs(7) types on one machine works, and again" {
    blocks_of "$PAGES.7" "$QFS_ROOT/page7"
    same "lines" "$(($(cat "$QFS_ROOT/page7"/* | wc -l) >= 90))" 1
    # The table of etcd is typed in the root of the tree, and looks back at a file that is there from the beginning. A backup is restored by a block.
    sed -i -e '1i cd /mnt/q' -e '/NEWDIR/d' "$QFS_ROOT/page7"/*'COMING FROM ETCD'
    mounted_at 1 yes
    type_line 1 'mkdir /mnt/q/app; echo v > /mnt/q/app/conf'
    type_blocks "$QFS_ROOT/page7"
}

# type_line N LINE: types one line there, after a change of it by sed if there is one.
type_line() {
    printf '%s\n' "$2" | sed "${3:-}" >"$QFS_ROOT/line$1"
    type_at "$1" "$QFS_ROOT/line$1"
}

on_all_three() { # on_all_three LINE: at once
    local id pids=()
    for id in 1 2 3; do type_line "$id" "$1" & pids+=($!); done
    for id in "${pids[@]}"; do wait "$id" || return 1; done
}

role_of() { at 1 cat "/mnt/q/.quorum/members/$1/role"; }

@test "what quorumfs(7) types on several machines makes them a cluster, takes in a fourth, and takes out a lost one" {
    local line id n=0 to=one
    blocks_of "$PAGES.7" "$QFS_ROOT/several"
    while IFS= read -r -u 4 line; do
        n=$((n + 1))
        case $line in
            *'--listen host1') type_line 1 "$line" ;;
            'systemctl enable '*)
                [ $to != one ] || { type_line 1 "$line"; continue; }
                for id in 2 3 4; do type_line "$id" "$line"; done
                for id in 2 3 4; do becomes "role of host$id" voter role_of "$id"; done
                kill -9 "$(at 2 cat /var/lib/quorumfs/q/lock)"
                ;;
            'quorumfs invite '*) type_line 1 "$line >/dev/null" ;;
            'echo '*) ;; # the next test
            *'--join '*)
                to=others
                for id in 2 3 4; do type_line "$id" "$line" "s/LINE/$(at 1 "$QFS_ROOT/path/quorumfs" invite /mnt/q)/"; done
                ;;
            *) type_line 1 "$line" ;;
        esac
    done 4< <(cat "$QFS_ROOT/several"/*' SEVERAL MACHINES')
    same "lines" $n 8
    type_line 1 'echo hello > /mnt/q/greeting'
    becomes "what the fourth reads" hello at 4 cat /mnt/q/greeting
    same "members" "$(at 1 ls /mnt/q/.quorum/members | paste -sd' ')" '1 3 4'
}

# bats test_tags=long
@test "a cluster of one gets an address by the lines of quorumfs(7), and another joins it" {
    local line
    blocks_of "$PAGES.7" "$QFS_ROOT/address"
    type_line 1 'quorumfs mount /var/lib/quorumfs/q /mnt/q; echo hello > /mnt/q/greeting; umount /mnt/q'
    type_line 1 'quorumfs mount /var/lib/quorumfs/q /mnt/q'
    wait_until 20 eval '[ "$(at 1 cat /mnt/q/.quorum/members/1/key)" ]'
    while IFS= read -r -u 4 line; do type_line 1 "$line"; done 4< <(cat "$QFS_ROOT/address"/* | grep '^echo .*\(quorumfs.conf\|closed\)')
    type_line 1 'umount /mnt/q; quorumfs mount /var/lib/quorumfs/q /mnt/q'
    type_line 4 "$(cat "$QFS_ROOT/address"/* | grep '^quorumfs init /.*--join' | sed "s/LINE/$(at 1 "$QFS_ROOT/path/quorumfs" invite /mnt/q)/")"
    type_line 4 'systemctl enable --now quorumfs@q'
    becomes "what the newcomer reads" hello at 4 cat /mnt/q/greeting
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

# examples_of PAGE: the commands of a man page that stand by themselves, before its problems; `example` is typed before each of them.
examples_of() {
    python3 - "$1" <<'E'
import re, sys
lines = open(sys.argv[1]).read().partition("\n.SH PROBLEMS")[0].splitlines() + ["."]
before, block = "", ""
for line, after in zip(lines, lines[1:]):
    if line == ".nf":
        block = before
    elif line == ".fi":
        block = ""
    bold = line.startswith(".B ")
    alone = bold and after[0] == "." and before in (".IP", ".br")
    subject = bold and before == ".TP" and re.search(r"\.quorum/|>&", line)
    if alone or subject or (block and bold) or (block == ".RS 4" and line != ".nf"):
        text = line[3:] if bold else line
        if bold and text[0] == '"':
            text = text[1:-1].replace('""', '"')
        for escape, char in (r"\-", "-"), (r"\(aq", "'"), (r"\(dq", '"'), (r"\e", "\\"):
            text = text.replace(escape, char)
        if before[0] == "." and not before.startswith(".B "):
            print("example")
        print(text)
    before = line
E
}

# bats test_tags=long
@test "the examples of quorumfs(5) and quorumfs(8) work, and again" {
    local again
    examples_of "$PAGES.8" >"$QFS_ROOT/quorumfs.8"
    (($(grep -c '^quorumfs' "$QFS_ROOT/quorumfs.8") >= 2))
    examples_of "$PAGES.5" >"$QFS_ROOT/commands"
    (($(wc -l <"$QFS_ROOT/commands") >= 60)) || fail "found only: $(cat "$QFS_ROOT/commands")"
    # They are typed in the root of the tree; 1040 and 1042 stand for revisions of app/conf, which has the third version.
    {
        cat <<'E'
cd /mnt/q
cp ~/deploy.sh ~/job .
mkdir -p conf services
echo new > conf/conf
example() {
    rm -rf app /var/lib/quorumfs/new
    mkdir app
    echo 1 > app/conf
    OLD=$(getfattr --only-values -n user.quorum.mod_revision app/conf)
    echo 2 > app/conf
    echo 3 > app/conf
    NEW=$(getfattr --only-values -n user.quorum.mod_revision app/conf)
}
E
        sed 's/\<1040\>/"$OLD"/; s/\<1042\>/"$NEW"/' "$QFS_ROOT/commands"
    } >"$QFS_ROOT/quorumfs.5"
    sed -i '/^example$/d' "$QFS_ROOT/quorumfs.8"
    for again in no yes; do
        mounted_at 1 no
        type_at 1 "$QFS_ROOT/quorumfs.8"
        mounted_at 1 yes
        type_at 1 "$QFS_ROOT/quorumfs.5"
        type_at 1 "$QFS_ROOT/quorumfs.5"
    done
}
