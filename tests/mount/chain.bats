#!/usr/bin/env bats
# Health looks at the dates of every certificate between the machine and its authority.
load ../lib/harness
load ../lib/alone

stamp() { date -u -d "$1" +%Y%m%d%H%M%SZ; }

# sign NAME BY FROM UNTIL: NAME.pem and .key. The times are as date(1) takes them.
sign() {
    local by=(-cert "$2.pem")
    [ "$1" != "$2" ] || by=(-selfsign)
    : >index
    cat >ca.conf <<END
[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
policy = any
x509_extensions = extensions
[any]
commonName = supplied
[extensions]
basicConstraints = critical,CA:TRUE
END
    openssl req -new -newkey ed25519 -nodes -subj "/CN=$1" -keyout "$1.key" -out "$1.csr"
    openssl ca -batch -notext -config ca.conf -md default "${by[@]}" -keyfile "$2.key" \
        -in "$1.csr" -out "$1.pem" -startdate "$(stamp "$3")" -enddate "$(stamp "$4")"
}

# start_with ROOT-UNTIL MIDDLE-UNTIL MACHINE-FROM
start_with() {
    sign root root '-9 years' "$1"
    sign middle root '-1 year' "$2"
    sign machine middle "$3" '+1 year'
    cat machine.key machine.pem middle.pem >chain.pem
    quorumfs init "$DIR" --closed yes --tls-ca "$S/root.pem" --tls-cert "$S/chain.pem" \
        --election-timeout 10s # or health takes a busy machine for a slow disk
    daemon_start
}

health() { cat "$MNT/.quorum/health"; }

@test "an intermediate certificate that ends soon is named, and its end is a metric" {
    start_with '+9 years' '+2 days' '-1 day'
    [[ $(health) == 'the CA certificate "/CN=middle" in the chain of '*' expires in 4'[78]' hours' ]]
    same "the end" "$(sed -n 's/^quorumfs_certificate_end_timestamp_seconds //p' \
        "$MNT/.quorum/metrics")" \
        "$(date -d "$(openssl x509 -in middle.pem -noout -enddate | cut -d= -f2)" +%s)"
}

# bats test_tags=slow
@test "so is that of the authority itself" {
    start_with '+2 days' '+1 year' '-1 day'
    [[ $(health) == 'the CA certificate "/CN=root" in the chain of '*' expires in '* ]]
}

@test "an authority in its last year is no reason to warn, but a certificate that has not begun is" {
    start_with '+200 days' '+1 year' '+1 day'
    same health "$(health)" \
        'the certificate "/CN=machine" is not valid yet by the clock of this machine'
}

# bats test_tags=slow
@test "a renewed certificate is not used before it has begun" {
    local end
    end_of_chain() { grep '^quorumfs_certificate_end' "$MNT/.quorum/metrics"; }
    start_with '+9 years' '+2 years' '-1 day'
    end=$(end_of_chain)
    allow_log 'the certificates that were read before stay in use'
    sign machine middle '+1 day' '+18 months'
    cat machine.key machine.pem middle.pem >renewed.pem
    mv renewed.pem chain.pem
    wait_until 60 grep -q 'is not valid yet' "$MNT/.quorum/health"
    same "the end of what is in use" "$(end_of_chain)" "$end"
}
