/* Who speaks with whom, down to the bytes that the first release sends, and must get. */
#include "replica/net/versions.h"

#include <stdio.h>
#include <string.h>

#include "replica/net/frame.h"
#include "store/base/buf.h"
#include "tests/unit/replica/member_fixture.h"

/* Member 1 at host1:7400 calls member 2 of cluster 01..10. They are at their starts 3 and 4, and run as 5 and 7. */
static const char hello_of_first[] = "51465331 01000000 2a000000 00000000 5637a604 0dc6837c 0806 100f 1a10 0102030405060708090a0b0c0d0e0f10 "
                                     "2001 2802 3003 3805 420a 686f7374313a37343030";
static const char welcome_of_first[] = "51465331 02000000 1c000000 00000000 33ff5940 3381d068 1806 200f 2a10 0102030405060708090a0b0c0d0e0f10 "
                                       "3002 3804 4007";
static const char guest_of_first[] = "51465331 01000000 04000000 00000000 9313440e 4ecc9570 0806 100f";
static uint8_t cluster[STORE_CLUSTER_ID_SIZE] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16};

static size_t from_hex(const char *text, uint8_t *out)
{
    size_t n = 0;
    unsigned byte;

    for (; *text; text += 2) {
        text += strspn(text, " ");
        assert_int_equal(sscanf(text, "%2x", &byte), 1);
        out[n++] = (uint8_t)byte;
    }
    return n;
}

/* The frame of a greeting, with what a later release adds to it left out. */
static void assert_frame(enum frame_type type, const ProtobufCMessage *m, const char *want)
{
    uint8_t is[200], bytes[200];
    size_t len = protobuf_c_message_pack(m, is + FRAME_HEADER_SIZE), n = from_hex(want, bytes);

    frame_header(is, type, is + FRAME_HEADER_SIZE, len, NULL, 0);
    assert_int_equal(FRAME_HEADER_SIZE + len, n);
    assert_memory_equal(is, bytes, n);
}

static void the_first_release_reads_what_it_sends(void **state)
{
    Qfs__Hello hello = QFS__HELLO__INIT, guest = QFS__HELLO__INIT;
    Qfs__Welcome welcome = QFS__WELCOME__INIT;
    const ProtobufCBinaryData id = {sizeof cluster, cluster};

    (void)state;
    hello.version = guest.version = welcome.version = PEER_VERSION_FIRST;
    hello.raft = guest.raft = welcome.raft = PEER_RAFT;
    hello.cluster_id = welcome.cluster_id = id;
    hello.from = 1;
    hello.to = welcome.member = 2;
    hello.incarnation = 3;
    hello.run = 5;
    hello.address = (char[]){"host1:7400"};
    welcome.incarnation = 4;
    welcome.run = 7;
    assert_frame(FRAME_HELLO, &hello.base, hello_of_first);
    assert_frame(FRAME_HELLO, &guest.base, guest_of_first);
    assert_frame(FRAME_WELCOME, &welcome.base, welcome_of_first);
}

static void assert_judged(const struct versions *own, const struct versions *other, enum peer_refusal want, const char *says)
{
    char text[160] = "";

    assert_int_equal(versions_judge(own, other, text, sizeof text), want);
    if (!strstr(text, says))
        fail_msg("\"%s\" does not say \"%s\"", text, says);
}

/* As the first release looks at a greeting: it knows one version, and no other field. */
static bool first_takes(const struct versions *v)
{
    return v->lowest == 6 && v->raft == 15;
}

static void the_first_release_is_let_in_until_the_level_is_raised(void **state)
{
    const struct versions first = versions_heard(6, 0, 15, 0, 0), low = versions_own(1), high = versions_own(2), guest = versions_own(0);

    (void)state;
    assert_judged(&low, &first, PEER_WELCOME, "");
    assert_true(first_takes(&low) && first_takes(&guest) && !first_takes(&high));
    assert_judged(&high, &first, PEER_REFUSED_VERSION, "its release is too old: it knows level 1, and this cluster is at level 2");
}

/* One that was down while the level was raised comes to it by the log. */
static void a_member_that_is_behind_is_let_in(void **state)
{
    const struct versions low = versions_own(1), high = versions_own(2);

    (void)state;
    assert_judged(&low, &high, PEER_WELCOME, "");
    assert_judged(&high, &low, PEER_WELCOME, "");
}

static void later_releases_speak_what_both_know(void **state)
{
    const struct versions own = versions_own(2), later = versions_heard(7, 9, 15, 4, 2), above = versions_heard(7, 9, 15, 100, 99),
                          far = versions_heard(8, 9, 15, 4, 2), raft = versions_heard(7, 7, 22, 2, 2);
    char too_old[100];

    (void)state;
    snprintf(too_old, sizeof too_old, "this release is too old: it knows level %d, and the cluster is at level 99", STORE_LEVEL);
    assert_judged(&own, &later, PEER_WELCOME, "");
    assert_judged(&own, &above, PEER_REFUSED_VERSION, too_old);
    assert_judged(&own, &far, PEER_REFUSED_VERSION, "it speaks version 8 of the protocol of members, this one speaks 7 to 7");
    assert_judged(&own, &raft, PEER_REFUSED_RAFT, "libraft 0.22");
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_release_reads_what_it_sends),
        cmocka_unit_test(the_first_release_is_let_in_until_the_level_is_raised),
        cmocka_unit_test(a_member_that_is_behind_is_let_in),
        cmocka_unit_test(later_releases_speak_what_both_know),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
