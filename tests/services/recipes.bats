#!/usr/bin/env bats
# The files of examples/follow with the real tools of their services, which do not run: etc.bats has
# those. Run `tests/lib/unpacked.sh recipes` once before, which needs the network.
# shellcheck disable=SC2016,SC2153,SC2154
load ../lib/harness
load ../lib/cluster
load ../lib/commands

setup_file() {
    TOOLS=$("$BATS_TEST_DIRNAME/../lib/unpacked.sh" recipes)
    export TOOLS
    cluster_file 1
    quorumfs token create host --read={sudo,cron,ca,ssh,postfix,units} -o "$QFS_ROOT/token" --mount "$M1"
}
teardown_file() { cluster_file_end; }

setup() {
    S=$QFS_ROOT/s$BATS_TEST_NUMBER
    mkdir "$S"
    mount -t tmpfs -o mode=755 tmpfs "$S"
    cd "$S" || return
    mkdir -p {upper,work}/{etc,usr,var/cache,var/lib,var/log,var/spool}
}
teardown() { cd / && umount "$S"; }

# Runs a command in a mount namespace that has the tools, and whose writes all go to $S.
# An overlay would not show the mounts of which lib/alone.sh has made its /var/lib.
machine() {
    within 300 unshare -m --propagation private sh -ec '
        [ -z "${QFS_ALONE:-}" ] || umount -n -l /var/lib
        for dir in etc usr var/cache var/lib var/log var/spool; do
            lower=/$dir
            [ ! -d "$TOOLS/$dir" ] || lower=$lower:$TOOLS/$dir
            mount -n -t overlay -o "lowerdir=$lower,upperdir=upper/$dir,workdir=work/$dir" overlay "/$dir"
        done
        mount -n -t tmpfs -o mode=755 tmpfs /run
        PATH=/usr/sbin:/usr/bin exec "$@"' - "$@" 3>&-
}

# deliver UMASK [NAME TEXT]...: the tree gets only these files, and $recipe follows once.
deliver() {
    rm -rf "${M1:?}/$recipe"
    (
        umask "$1"
        mkdir "$M1/$recipe"
        for ((i = 2; i < $#; i += 2)); do
            mkdir -p "$(dirname "$M1/$recipe/${!i}")"
            printf '%s\n' "${@:i+1:1}" >"$M1/$recipe/${!i}"
        done
    )
    follow_recipe
}

follow_recipe() {
    machine "$QUORUMFS" follow --once --file "$BATS_TEST_DIRNAME/../../examples/follow/$recipe.conf" \
        --token-file "$QFS_ROOT/token" --state state --timeout 4m ${reload:+--reload "$reload"}
}

# judge NAME TEXT BAD_NAME BAD_TEXT: `grants` succeeds just while the first file is delivered.
judge() {
    deliver 022
    deliver 077 "$1" "$2"
    grants
    fails_with 'the check failed' deliver 022 "$3" "$4"
    deliver 002 "$1" "$2"
    grants
    deliver 022
    if grants; then fail "the last file is still in force"; fi
}

@test "sudo.conf" {
    local recipe=sudo
    machine sh -c 'echo "@includedir /etc/sudoers.d" >/etc/sudoers; chmod 440 /etc/sudoers /etc/sudoers.d/*'
    grants() { machine cvtsudoers -f sudoers /etc/sudoers | grep contractor; }
    judge rule 'contractor ALL=(root) /bin/true' typo 'alice ALL ALL'
}

@test "cron.conf, which also refuses what cron would ignore" {
    local recipe=cron line
    machine mkdir -p /var/spool/cron/crontabs
    grants() { machine stat -c '%U %a' /etc/cron.d/job | grep -x 'root 644'; }
    for line in '0 3 * * * /usr/local/bin/backup --all' '@daily no-such-user true' '* * * * * root' '@daily 0 true'; do
        fails_with 'needs a known user' deliver 022 job $'* * * * * root true\n'"$line"
    done
    fails_with 'such a name' deliver 022 job.cron '@daily root true'
    fails_with 'such a name' deliver 022 .job '@daily root true'
    fails_with 'only files' deliver 022 team/job '@daily root true'
    fails_with 'carriage return' deliver 022 job $'@daily root true\r'
    printf '@daily root true' >"$M1/cron/job"
    fails_with 'newline' follow_recipe
    deliver 022 .gitignore '*.swp' .placeholder '# nothing'
    judge job $'# a b c d e f\nMAILTO = a\n\n */5\t1-3 * * mon root true\n@reboot nobody true' typo '61 * * * * root true'
}

@test "ssh.conf, without its restart" {
    local recipe=ssh reload=true
    machine sh -c 'id sshd || echo sshd:x:990:990::/:/bin/false >>/etc/passwd
        rm -f /etc/ssh/ssh_host_*; ssh-keygen -qt ed25519 -N "" -f /etc/ssh/ssh_host_ed25519_key'
    grants() {
        machine setpriv --reuid 1234 --regid 1234 --clear-groups \
            find /etc/ssh/keys ! -perm /022 -readable | wc -l | grep -x 2
    }
    judge keys/alice "$(cat upper/etc/ssh/*ed25519_key.pub)" sshd_config.d/fleet.conf 'NoSuchOption yes'
}

@test "postfix.conf" {
    local recipe=postfix
    # postmap waits until main.cf is some seconds old.
    machine sh -c 'printf "%s\n" myhostname=a.example mail_owner=mail setgid_group=news compatibility_level=3.6 \
        >/etc/postfix/main.cf; touch -d yesterday /etc/postfix/main.cf /etc/postfix/dynamicmaps.cf'
    grants() { machine postmap -q a@example.org /etc/postfix/virtual; }
    judge virtual 'a@example.org alice' virtual key-without-value
    machine postmap -s /etc/postfix/virtual
}

@test "units.conf, without its restart" {
    local recipe=units reload=true
    grants() { machine systemctl --root / is-enabled shop.service; }
    judge shop.service $'[Service]\nExecStart=/bin/true' typo.service $'[Service]\nExecStart=/no/such/program'
}

# bats test_tags=slow
@test "ca.conf, for OpenSSL and for Java" {
    local recipe=ca
    openssl req -x509 -newkey ed25519 -noenc -keyout key -subj /CN=fleet -out ca.pem
    # With all of Debian's CAs, each reload would start a thousand processes.
    machine sh -c 'sed -i "20,\$d" /etc/ca-certificates.conf; find /etc/ssl/certs -type l -delete'
    grants() { machine grep -ac debian:fleet.pem /etc/ssl/certs/java/cacerts; }
    judge fleet.crt "$(cat ca.pem)" cut.crt '-----BEGIN CERTIFICATE-----'
    fails_with 'verification failed' machine openssl verify ca.pem
    openssl x509 -in ca.pem -outform DER -out "$M1/ca/binary.crt"
    fails_with 'PEM format' follow_recipe
    fails_with 'PEM format' deliver 022 team/text.crt text
    fails_with 'bad end line' deliver 022 two.crt "$(cat ca.pem && head -3 ca.pem)"
}
