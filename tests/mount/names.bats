#!/usr/bin/env bats
# Names stay text: in the completion of each shell, in QUORUMFS_CHANGES, and in hints.
# shellcheck disable=SC2016,SC2034 # the names are not to expand, and descriptors only stay open
load ../lib/harness
load ../lib/commands
setup_file() { mount_file; }
teardown_file() { unmount_file; }
setup() {
    enter_test
    cd "$S" || return 1
    names=('$(id>MARK)' '`id>MARK`' '(id>MARK)' 'a b;c' "it's" '"!x*' 'back\slash' 'a:b=ü')
    bound=()
}
teardown() {
    [ ${#bound[@]} = 0 ] || umount -l "${bound[@]}"
    leave_test
}

bind_to() { mkdir "$1" && mount --bind "$MNT" "$1" && bound+=("$1"); }

# completes TYPED WORD: after TAB and Enter, the program gets that as its last argument.
completes() { typed+=("$1") wanted+=("$2"); }

# The program on the PATH only notes its last argument, unless it is asked for suggestions.
prepare_shells() {
    local source=$BATS_TEST_DIRNAME/../../fs
    mkdir -p bin functions
    printf '%s\n' '#!/bin/bash' "[ \"\$1\" != __suggest ] || exec '$QUORUMFS' \"\$@\"" \
        "printf '%s\\0' \"\${!#}\" >>'$S/got'" >bin/quorumfs
    chmod +x bin/quorumfs
    cp "$source/quorumfs.zsh" functions/_quorumfs
    echo ". /usr/share/bash-completion/bash_completion; . '$source/quorumfs.bash'" >.bashrc
    echo "fpath=($S/functions \$fpath); autoload -Uz compinit; compinit -u -D; bindkey -e" >.zshrc
    shells=('bash --noprofile --rcfile .bashrc -i' 'zsh -d -i' "fish --no-config -C 'source $source/quorumfs.fish' -i")
}

# type_in SHELL: each line is typed when the one before it has run.
type_in() {
    local i
    : >got
    for i in "${!typed[@]}"; do
        printf '%s\t\n' "${typed[i]}"
        wait_until 20 eval "[ \$(tr -cd '\\0' <got | wc -c) -gt $i ]" >&2 || { printf '\3' && break; }
    done | HOME=$S PATH=$S/bin:$PATH TERM=dumb INPUTRC=/dev/null LC_ALL=C.UTF-8 \
        within 60 env -u ZDOTDIR -u XDG_CONFIG_HOME -u XDG_DATA_HOME script -qec "$1" /dev/null >screen 3>&- || true
}

# bats test_tags=slow
@test "each shell completes a hostile name as text" {
    local i fd shell got typed=() wanted=()
    for i in "${!names[@]}"; do
        bind_to "$S/m$i${names[i]}"
        completes "quorumfs status $S/m$i" "$S/m$i${names[i]}"
        touch "$T/f$i${names[i]}"
        completes "quorumfs get $T/f$i" "$T/f$i${names[i]}"
        exec {fd}>"$MNT/.quorum/locks/l$i${names[i]}"
        completes "quorumfs lock l$i" "l$i${names[i]}"
    done
    bind_to "$S/new"$'\nline'
    touch "$T/new"$'\nline'
    exec {fd}>"$MNT/.quorum/locks/-dash"
    completes "quorumfs status $S/new" "$S/new"
    completes "quorumfs get $T/new" "$T/new"$'\nline'
    completes "quorumfs status $S/m3a\\ " "$S/m3a b;c"
    completes "quorumfs status '$S/m0" "$S/m0${names[0]}"
    completes "quorumfs lock l7a:b=" l7a:b=ü
    completes '~''/bin/quorumfs rollb' rollback
    prepare_shells
    for shell in "${shells[@]}"; do
        type_in "$shell"
        absent MARK
        mapfile -d '' got <got
        for i in "${!typed[@]}"; do same "${shell%% *}: ${typed[i]}" "${got[i]-}" "${wanted[i]}"; done
    done
    same "names that would be options" "$(quorumfs __suggest lock '' | grep -c dash)" 0
}

@test "TAB offers the names that a mount knows, and does not hang with its member" {
    offers() { quorumfs __suggest "${@:2}" | grep -qxF -- "$1" || fail "\"${*:2}\" does not offer $1"; }
    mkdir "$MNT/.quorum/leases/web1"
    offers web1 lease revoke ''
    offers health control ''
    offers leases/ control ''
    offers leases/web1/ control leases/
    offers 1 member remove ''
    offers root publish --trust ''
    rmdir "$MNT/.quorum/leases/web1"
    kill -STOP "$(daemon_pid)"
    OLDPWD=/ within 20 bash -c 'echo "$("$0" __suggest lock "")"' "$QUORUMFS" >offered 3>&- || true
    kill -CONT "$(daemon_pid)"
    holds offered 'words\n'
}

@test "two names never give one line of QUORUMFS_CHANGES" {
    touch "$T/a"$'\n'b "$T/a\\nb"
    quorumfs follow --once "$T" live --reload "cat \$QUORUMFS_CHANGES >$S/changes"
    same lines "$(grep ^a changes | LC_ALL=C sort)" 'a\\nb'$'\n''a\nb'
}

@test "a hint can be pasted into dash and bash" {
    local name shell hint
    mkdir bin && ln -s "$QUORUMFS" bin/quorumfs
    for name in "${names[@]}" $'new\n\nüline' $'end\n\n' $'\e[2J\t\xff%s'; do
        echo old >"$T/$name"
        echo new >"$T/$name"
        for shell in dash bash; do
            hint=$(quorumfs rollback "$T/$name" $(($(rev) - 1)) | sed -n 's/^to undo this: //p')
            holds "$T/$name" 'old\n'
            [[ $hint && $hint != *[[:cntrl:]]* ]] || fail "$hint"
            PATH=$S/bin:$PATH within 30 "$shell" -c "$hint" </dev/null 3>&-
            holds "$T/$name" 'new\n'
        done
    done
    absent MARK
}

@test "a hint quotes a mount point, and is not folded on a narrow terminal" {
    bind_to "$S/a long name of a mount point"
    on_terminal "stty cols 40; '$QUORUMFS' compact --wipe --mount '${bound[0]}'" >said <<<y
    grep -F "quorumfs status '${bound[0]}' --wait" said || fail "$(<said)"
}
