/* Who may speak with a member of a closed cluster: the decision, the keys behind it, and the line of an invitation. */
#include "replica/net/trust.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replica/join/invite.h"
#include "replica/net/tls.h"
#include "store/base/err.h"
#include "tests/unit/replica/member_fixture.h"

/* ---- The decision -------------------------------------------------------------------------------------------------------- */

/* Members 1 and 2 have the keys 'a' and 'b', member 4 has none yet, and 3 was removed. 'i' is the key of an open invitation. */
enum { OTHER_CLUSTER = 1, VOUCHED = 2 };

static const struct decision {
    const char *what;
    struct {
        uint32_t member;
        char key;
        unsigned flags;
    } chain[4];
    enum trust want;
    const char *text;
} decisions[] = {
    {"a member with its key", {{1, 'a', 0}}, TRUST_MEMBER, ""},
    {"the key of another member", {{1, 'b', 0}}, TRUST_NONE, "its key is not that of member 1"},
    {"a member of another cluster", {{1, 'a', OTHER_CLUSTER}}, TRUST_NONE, TRUST_OTHER_CLUSTER},
    {"a new key for which the old one vouches", {{1, 'x', VOUCHED}, {1, 'a', 0}}, TRUST_MEMBER, ""},
    {"the third key since ours, each by the one before", {{1, 'z', VOUCHED}, {1, 'y', VOUCHED}, {1, 'x', VOUCHED}, {1, 'a', 0}}, TRUST_MEMBER, ""},
    {"the third key, with a gap", {{1, 'z', VOUCHED}, {1, 'y', 0}, {1, 'a', 0}}, TRUST_NONE, "its key is not that of member 1"},
    {"a new key that another member signed", {{1, 'x', VOUCHED}, {2, 'b', 0}}, TRUST_NONE, "its key is not that of member 1"},
    {"a new key that only stands beside the old one", {{1, 'x', 0}, {1, 'a', 0}}, TRUST_NONE, "its key is not that of member 1"},
    {"a removed member", {{3, 'c', 0}}, TRUST_REMOVED, "member 3 was removed from the cluster"},
    {"a removed member for which another one vouches", {{3, 'c', VOUCHED}, {1, 'a', 0}}, TRUST_REMOVED, "member 3 was removed from the cluster"},
    {"a member without a key in the table", {{4, 'd', 0}}, TRUST_NONE, "its key is not that of member 4"},
    {"a member that came while we were away", {{5, 'e', VOUCHED}, {2, 'b', 0}}, TRUST_MEMBER, ""},
    {"two that came while we were away", {{6, 'f', VOUCHED}, {5, 'e', VOUCHED}, {2, 'b', 0}}, TRUST_MEMBER, ""},
    {"a member that nobody knows", {{5, 'e', 0}}, TRUST_NONE, "no member that is known here has signed the key of member 5; if it has just joined, this ends when this machine has caught up"},
    {"a new member that only stands beside a known one", {{5, 'e', 0}, {2, 'b', 0}}, TRUST_NONE, ""},
    {"a new member for which a removed one vouches", {{5, 'e', VOUCHED}, {3, 'c', 0}}, TRUST_NONE, ""},
    {"a new member for which a wrong key of a known one vouches", {{5, 'e', VOUCHED}, {2, 'x', 0}}, TRUST_NONE, ""},
    {"a member for which an invitation vouches", {{5, 'e', VOUCHED}, {0, 'i', 0}}, TRUST_NONE, "no member that is known here has signed the key of member 5; if it has just joined, this ends when this machine has caught up"},
    {"a guest with an open invitation", {{0, 'g', VOUCHED}, {0, 'i', 0}}, TRUST_GUEST, ""},
    {"a guest with one that has ended", {{0, 'g', VOUCHED}, {0, 'j', 0}}, TRUST_NONE, "its join token is not known here: it was used, has expired, or is of another cluster"},
    {"a guest beside an invitation of somebody", {{0, 'g', 0}, {0, 'i', 0}}, TRUST_NONE, "its join token is not known here: it was used, has expired, or is of another cluster"},
    {"a newcomer that fetches the database", {{0, 'b', 0}}, TRUST_GUEST, ""},
    {"nobody", {{0, 0, 0}}, TRUST_NONE, "it has no certificate of quorumfs, so it is probably another program"},
};

static void the_table_of_members_decides(void **state)
{
    struct trust_row rows[] = {{.id = 1}, {.id = 2}, {.id = 4}};
    uint8_t invitation[1][STORE_KEY_SIZE];
    const struct trust_table table = {.rows = rows, .n_rows = 3, .next = 5, .invitations = (const uint8_t(*)[STORE_KEY_SIZE])invitation, .n_invitations = 1};

    (void)state;
    memset(rows[0].key, 'a', STORE_KEY_SIZE);
    memset(rows[1].key, 'b', STORE_KEY_SIZE);
    memset(invitation[0], 'i', STORE_KEY_SIZE);
    for (size_t i = 0; i < sizeof decisions / sizeof *decisions; i++) {
        const struct decision *d = &decisions[i];
        struct trust_cert chain[4] = {{.by_next = false}};
        char text[200] = "";
        size_t n = 0;

        for (; n < 4 && d->chain[n].key; n++) {
            chain[n].name.member = d->chain[n].member;
            chain[n].name.cluster[0] = d->chain[n].flags & OTHER_CLUSTER;
            chain[n].by_next = d->chain[n].flags & VOUCHED;
            memset(chain[n].key, d->chain[n].key, STORE_KEY_SIZE);
        }
        print_message("%s\n", d->what);
        assert_int_equal(trust_judge(&table, chain, n, text, sizeof text), d->want);
        if (*d->text)
            assert_string_equal(text, d->text);
    }
}

/* ---- Keys over a connection ------------------------------------------------------------------------------------------------ */

static struct keys member_key(uint32_t id, const struct keys *by)
{
    const struct keys_name name = {.cluster = {7}, .member = id};
    struct keys k;

    assert_int_equal(keys_make(&k), 0);
    assert_int_equal(keys_certify(&k, &name, by), 0);
    return k;
}

static struct tls *tls_of(const struct keys *k, bool server)
{
    struct tls_side *side;
    struct tls *t;

    assert_int_equal(tls_side_new(k, NULL, &side), 0);
    assert_int_equal(tls_new(side, server, &t), 0);
    tls_side_free(side);
    return t;
}

static bool pass(struct tls *from, struct tls *to)
{
    struct buf bytes = {0};
    const char *why = "";
    bool some;

    assert_int_equal(tls_take(from, &bytes), 0);
    some = bytes.len > 0;
    if (some)
        assert_int_equal(tls_feed(to, bytes.data, bytes.len, &why), 0);
    buf_fini(&bytes);
    return some;
}

static void assert_chain(const struct tls *t, const struct keys *want)
{
    struct trust_cert chain[KEYS_CHAIN_MAX];
    uint8_t print[STORE_KEY_SIZE];

    assert_int_equal(tls_chain(t, chain), want->n);
    assert_int_equal(keys_print(want->key, print), 0);
    assert_memory_equal(chain[0].key, print, sizeof print);
    for (unsigned i = 0; i < want->n; i++) {
        assert_int_equal(chain[i].name.cluster[0], 7);
        assert_true(chain[i].by_next == (i + 1 < want->n));
    }
}

static void both_sides_learn_the_chain_of_the_other(void **state)
{
    struct keys one = member_key(1, NULL), again = member_key(1, &one), two = member_key(2, NULL);
    struct tls *client = tls_of(&again, false), *server = tls_of(&two, true);
    char text[6] = "";
    struct buf sealed = {0};
    const char *why = "";

    (void)state;
    while (pass(client, server) || pass(server, client))
        ;
    assert_true(tls_is_up(client) && tls_is_up(server));
    assert_chain(server, &again);
    assert_chain(client, &two);

    assert_int_equal(tls_write(client, "hello", 5), 0);
    assert_int_equal(tls_take(client, &sealed), 0);
    assert_null(memmem(sealed.data, sealed.len, "hello", 5));
    assert_int_equal(tls_feed(server, sealed.data, sealed.len, &why), 0);
    assert_int_equal(tls_read(server, text, sizeof text), 5);
    assert_string_equal(text, "hello");

    /* A byte that was changed on its way ends the connection. */
    sealed.len = 0;
    assert_int_equal(tls_write(client, "hello", 5), 0);
    assert_int_equal(tls_take(client, &sealed), 0);
    sealed.data[sealed.len - 1] ^= 1;
    assert_int_equal(tls_feed(server, sealed.data, sealed.len, &why), 0);
    assert_int_equal(tls_read(server, text, sizeof text), QE_CORRUPT);
    buf_fini(&sealed);
    tls_free(client);
    tls_free(server);
    keys_fini(&one);
    keys_fini(&again);
    keys_fini(&two);
}

static void a_key_is_the_same_after_it_was_in_a_file(void **state)
{
    struct keys one = member_key(1, NULL), two = member_key(2, &one), read = {.n = 0};
    uint8_t want[STORE_KEY_SIZE], is[STORE_KEY_SIZE];
    struct buf text = {0};

    (void)state;
    assert_int_equal(keys_write(&two, &text), 0);
    assert_int_equal(keys_read(&read, text.data, text.len), 0);
    assert_int_equal(read.n, 2);
    assert_int_equal(keys_print(two.key, want), 0);
    assert_int_equal(keys_print(read.key, is), 0);
    assert_memory_equal(is, want, sizeof want);
    keys_fini(&read);
    assert_int_equal(keys_read(&read, text.data, text.len / 4), QE_CORRUPT);
    keys_fini(&read);
    buf_fini(&text);
    keys_fini(&one);
    keys_fini(&two);
}

/* Earlier releases have stored such prints, and check such certificates. */
static void keys_are_encoded_as_openssl_does_it(void **state)
{
    struct keys k = member_key(1, NULL);
    EVP_PKEY *kinds[] = {k.key, EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256")};
    X509 *usual = X509_dup(k.chain[0]);

    (void)state;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        uint8_t want[STORE_KEY_SIZE], is[STORE_KEY_SIZE], *der = NULL;
        const int len = i2d_PUBKEY(kinds[i], &der);

        assert_true(len > 0 && EVP_Digest(der, (size_t)len, want, NULL, EVP_sha256(), NULL));
        assert_int_equal(keys_print(kinds[i], is), 0);
        assert_memory_equal(is, want, sizeof want);
        OPENSSL_free(der);
    }
    assert_true(X509_set_pubkey(usual, k.key) && X509_sign(usual, k.key, NULL)); /* Ed25519 signs without chance */
    assert_int_equal(X509_cmp(usual, k.chain[0]), 0);
    X509_free(usual);
    EVP_PKEY_free(kinds[1]);
    keys_fini(&k);
}

static void vouching_is_for_one_key(void **state)
{
    const struct keys_name name = {.cluster = {7}, .member = 5};
    struct keys one = member_key(1, NULL), new, other;
    struct buf der = {0};

    (void)state;
    assert_int_equal(keys_make(&new), 0);
    assert_int_equal(keys_make(&other), 0);
    assert_int_equal(keys_vouch(&one, &name, new.key, &der), 0);
    assert_int_equal(keys_take(&new, der.data, der.len), 0);
    assert_int_equal(new.n, 2);
    assert_int_equal(keys_take(&other, der.data, der.len), QE_CORRUPT);
    assert_int_equal(keys_take(&new, der.data, der.len - 1), QE_CORRUPT);
    buf_fini(&der);
    keys_fini(&one);
    keys_fini(&new);
    keys_fini(&other);
}

/* ---- The line of an invitation --------------------------------------------------------------------------------------------- */

static void assert_line(const char *before, const char *line, const char *after, const struct replica_invite *members)
{
    char *text = NULL;
    struct invite i = {.n = 0};
    struct buf why = {0};

    assert_true(asprintf(&text, "%s%s%s", before, line, after) > 0);
    assert_true(replica_is_invitation(text));
    assert_int_equal(invite_read(text, &i, &why), 0);
    assert_int_equal(i.n, 2);
    for (unsigned m = 0; m < 2; m++) {
        assert_string_equal(i.members[m].address, members[m].address);
        assert_memory_equal(i.members[m].key, members[m].key, INVITE_KEY_SIZE);
    }
    buf_fini(&why);
    free(text);
}

static void an_invitation_is_read_as_people_paste_it(void **state)
{
    struct replica_invite members[2] = {{.address = "node1.example.org:7400"}, {.address = "[fd00::1]:7400"}};
    uint8_t id[STORE_KEY_SIZE];
    struct buf line = {0}, broken = {0}, why = {0};
    struct invite i;

    (void)state;
    memset(members[0].key, 1, sizeof members[0].key);
    memset(members[1].key, 2, sizeof members[1].key);
    assert_int_equal(replica_invite(members, 2, id, &line), 0);
    assert_line("", buf_cstr(&line), "", members);
    assert_line(" \"", buf_cstr(&line), "\"\r\n", members);
    assert_line("\xEF\xBB\xBF", buf_cstr(&line), "\n", members);

    /* A terminal broke it in two. */
    assert_int_equal(buf_printf(&broken, "%.40s\r\n%s", buf_cstr(&line), buf_cstr(&line) + 40), 0);
    assert_line("", buf_cstr(&broken), "", members);

    /* The last letter is missing, or one is wrong. */
    line.data[line.len - 2] = 0;
    assert_int_equal(invite_read((char *)line.data, &i, &why), QE_INVAL);
    assert_string_equal(buf_cstr(&why), "this is not a whole join token: copy all that \"quorumfs member add\" has printed, from qfs1 on");
    assert_false(replica_is_invitation("node1:7400"));
    assert_false(replica_is_invitation("qfs1"));
    assert_false(replica_is_invitation("qfs1.machines-of-the-second-floor.example.org"));
    buf_fini(&line);
    buf_fini(&broken);
    buf_fini(&why);
}

static void a_certificate_in_a_chain_vouches_only_for_what_it_has_signed(void **state)
{
    struct keys one = member_key(1, NULL), other = member_key(1, NULL), two = member_key(2, &one);
    struct trust_cert chain[KEYS_CHAIN_MAX];
    struct invite invite = {.n = 2};

    (void)state;
    assert_int_equal(trust_read(two.chain, two.n, chain), 2);
    assert_false(invite_names(&invite, chain, 2));
    memcpy(invite.members[1].key, chain[1].key, INVITE_KEY_SIZE);
    assert_true(invite_names(&invite, chain, 2));
    assert_int_equal(trust_read((X509 *[]){other.chain[0], one.chain[0]}, 2, chain), 2);
    assert_false(chain[0].by_next);
    assert_false(invite_names(&invite, chain, 2));
    keys_fini(&one);
    keys_fini(&other);
    keys_fini(&two);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table_of_members_decides),     cmocka_unit_test(both_sides_learn_the_chain_of_the_other),
        cmocka_unit_test(a_key_is_the_same_after_it_was_in_a_file), cmocka_unit_test(vouching_is_for_one_key),
        cmocka_unit_test(keys_are_encoded_as_openssl_does_it),
        cmocka_unit_test(an_invitation_is_read_as_people_paste_it),
        cmocka_unit_test(a_certificate_in_a_chain_vouches_only_for_what_it_has_signed),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
