/* Reading the log's files: what is sound, what a crash leaves, and what only damage can be. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "replica/dir/marker.h"
#include "replica/dir/segment.h"
#include "store/base/err.h"
#include "tests/unit/replica/log_fixture.h"
#include "tests/unit/replica/member_fixture.h"

/* ---- Fixture ------------------------------------------------------------------------------------------------------------- */

enum { SEGMENT_BYTES = 64 << 10 };
static const uint8_t cluster_id[STORE_CLUSTER_ID_SIZE] = {1, 2, 3};
static char dir[64];

static int setup(void **state)
{
    (void)state;
    strcpy(dir, "/tmp/segment.XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static int teardown(void **state)
{
    char cmd[100];

    (void)state;
    snprintf(cmd, sizeof cmd, "rm -rf %s", dir);
    return system(cmd);
}

/* ---- Helpers ------------------------------------------------------------------------------------------------------------- */

static void put(struct buf *b, uint64_t v, int bytes)
{
    for (int i = 0; i < bytes; i++)
        assert_int_equal(buf_append(b, &(uint8_t){(uint8_t)(v >> (8 * i))}, 1), 0);
}

/* A command of `len` bytes or so, as an entry's payload. */
static void make_payload(struct buf *out, size_t len, const uint8_t *id)
{
    static int64_t time_ns = INT64_C(1) << 60; /* no two entries of a log are equal */
    struct store_edit edit = {.kind = STORE_EDIT_WRITE, .bytes = {calloc(1, len), len}};
    struct store_op op = {.kind = STORE_OP_COMMIT, .ino = 4, .edits = &edit, .n_edits = 1};
    struct store_command cmd = {.session = 1, .seq = 1, .comm = "test", .ops = &op, .n_ops = 1};
    struct buf encoded = {0};

    memset((void *)edit.bytes.data, 'x', len);
    assert_int_equal(store_command_encode(&cmd, &encoded), 0);
    assert_int_equal(store_entry_build(id, 1, ++time_ns, &(struct store_bytes){encoded.data, encoded.len}, 1, out), 0);
    assert_int_equal(out->len % 8, 0);
    buf_fini(&encoded);
    free((void *)edit.bytes.data);
}

static void add_batch(struct buf *b, uint64_t term, size_t len)
{
    struct buf header = {0}, payload = {0};

    make_payload(&payload, len, cluster_id);
    put(&header, 1, 8);
    put(&header, term, 8);
    put(&header, 1, 4); /* a command */
    put(&header, payload.len, 4);
    put(b, segment_crc32(header.data, header.len, 0), 4);
    put(b, segment_crc32(payload.data, payload.len, 0), 4);
    buf_append(b, header.data, header.len);
    buf_append(b, payload.data, payload.len);
    buf_fini(&header);
    buf_fini(&payload);
}

static void write_file(const char *name, const struct buf *b)
{
    char path[160];
    int fd;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    fd = open(path, O_CREAT | O_TRUNC | O_WRONLY, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, b->data, b->len), (ssize_t)b->len);
    close(fd);
}

static void write_metadata(int n, uint64_t version, uint64_t term)
{
    struct buf b = {0};
    char name[16];

    put(&b, 1, 8);
    put(&b, version, 8);
    put(&b, term, 8);
    put(&b, 0, 8);
    snprintf(name, sizeof name, "metadata%d", n);
    write_file(name, &b);
    buf_fini(&b);
}

/* An open segment of `batches` batches of about `len` bytes; `at` gets where each begins. */
static struct buf open_segment(int batches, size_t len, size_t at[])
{
    struct buf b = {0};

    put(&b, 1, 8);
    for (int i = 0; i < batches; i++) {
        at[i] = b.len;
        add_batch(&b, 3, len);
    }
    at[batches] = b.len;
    assert_int_equal(buf_resize(&b, SEGMENT_BYTES), 0);
    return b;
}

static int examine(struct buf *why)
{
    buf_clear(why);
    return segment_examine(dir, cluster_id, NULL, why);
}

static struct segment_scan scan(const char *name, enum segment_kind kind, uint64_t first, uint64_t last)
{
    struct segment_file f = {.kind = kind, .first = first, .last = last};
    struct segment_scan s;

    snprintf(f.name, sizeof f.name, "%s", name);
    assert_int_equal(segment_scan(dir, &f, cluster_id, &s), 0);
    return s;
}

/* ---- Success ------------------------------------------------------------------------------------------------------------- */

/* The check value of this CRC (start 0, no inversion) over "123456789". */
static void crc_is_librafts(void **state)
{
    (void)state;
    assert_int_equal(segment_crc32("123456789", 9, 0), 0x89a1897f);
}

static void open_segment_ends_in_zeros(void **state)
{
    size_t at[4];
    struct buf b = open_segment(3, 100, at), why = {0};
    struct segment_scan s;

    (void)state;
    write_metadata(1, 1, 3);
    write_file("open-1", &b);
    s = scan("open-1", SEGMENT_OPEN, 1, 0);
    assert_int_equal(s.tail, SEGMENT_ZEROS);
    assert_int_equal(s.n_entries, 3);
    assert_int_equal(s.last_term, 3);
    assert_int_equal(s.used_bytes, at[3]);
    assert_int_equal(examine(&why), 0);
    buf_fini(&b);
    buf_fini(&why);
}

/* Any prefix of the last write may be on disk: such a tail was never acknowledged. */
static void torn_last_write_is_no_damage(void **state)
{
    size_t at[4];
    struct buf b = open_segment(3, 9000, at), why = {0};

    (void)state;
    write_metadata(1, 1, 3);
    for (size_t cut = at[2]; cut < at[3]; cut += 512) {
        struct buf torn = {0};

        buf_append(&torn, b.data, cut);
        buf_resize(&torn, SEGMENT_BYTES);
        write_file("open-1", &torn);
        if (examine(&why))
            fail_msg("cut at %zu: %s", cut, buf_cstr(&why));
        assert_int_equal(scan("open-1", SEGMENT_OPEN, 1, 0).n_entries, 2);
        buf_fini(&torn);
    }
    buf_fini(&b);
    buf_fini(&why);
}

static void write_closed(const char *name, int entries);

/* 5-5 beside 5-7: the truncation is undone, nothing is lost. */
static void interrupted_truncation_is_repaired(void **state)
{
    struct buf longer = {0}, shorter = {0}, why = {0};
    char path[160];

    (void)state;
    write_metadata(1, 1, 3);
    write_closed("0000000000000001-0000000000000004", 4);
    put(&longer, 1, 8);
    for (int i = 0; i < 3; i++)
        add_batch(&longer, 3, 50);
    put(&shorter, 1, 8);
    add_batch(&shorter, 3, 50);
    write_file("0000000000000005-0000000000000005", &shorter);
    write_file("0000000000000005-0000000000000007", &longer);
    assert_int_equal(examine(&why), 0);
    snprintf(path, sizeof path, "%s/0000000000000005-0000000000000005", dir);
    assert_int_equal(access(path, F_OK), -1);
    snprintf(path, sizeof path, "%s/0000000000000005-0000000000000007", dir);
    assert_int_equal(access(path, F_OK), 0);
    buf_fini(&longer);
    buf_fini(&shorter);
    buf_fini(&why);
}

static bool exists(const char *name)
{
    char path[200];

    snprintf(path, sizeof path, "%s/%s", dir, name);
    return access(path, F_OK) == 0;
}

static void write_closed(const char *name, int entries)
{
    struct buf b = {0};

    put(&b, 1, 8);
    for (int i = 0; i < entries; i++)
        add_batch(&b, 3, 50);
    write_file(name, &b);
    buf_fini(&b);
}

/* 1-4 and 7-8 are closed, and 5-6 are in the open segment that libraft could not close. */
static void segment_that_could_not_be_closed_is_closed(void **state)
{
    size_t at[4];
    struct buf b = open_segment(2, 50, at), why = {0};
    struct segment_scan s;

    (void)state;
    write_metadata(1, 1, 3);
    write_closed("0000000000000001-0000000000000004", 4);
    write_closed("0000000000000007-0000000000000008", 2);
    write_file("open-3", &b);
    if (examine(&why))
        fail_msg("%s", buf_cstr(&why));
    assert_false(exists("open-3"));
    s = scan("0000000000000005-0000000000000006", SEGMENT_CLOSED, 5, 6);
    assert_int_equal(s.tail, SEGMENT_WHOLE);
    buf_fini(&b);
    buf_fini(&why);
}

/* An open segment that follows the last closed one, or that does not fit a gap, is left alone. */
static void open_segment_that_fits_no_gap_is_kept(void **state)
{
    size_t at[4];
    struct buf b = open_segment(3, 50, at), why = {0};

    (void)state;
    write_metadata(1, 1, 3);
    write_closed("0000000000000001-0000000000000004", 4);
    write_closed("0000000000000005-0000000000000006", 2);
    write_file("open-3", &b);
    assert_int_equal(examine(&why), 0);
    assert_true(exists("open-3"));
    write_closed("0000000000000009-0000000000000010", 2); /* the gap is 7-8, the open one has three */
    assert_int_equal(examine(&why), QE_CORRUPT);
    assert_true(exists("open-3"));
    buf_fini(&b);
    buf_fini(&why);
}

/* A snapshot at index 40, with a configuration of one. */
static void write_marker(void)
{
    static const uint8_t configuration[24] = {1, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, '1', 0, 1};
    struct marker m = {40, 3, 9, 1};
    struct buf head = {0}, data = {0};
    uint8_t bytes[MARKER_SIZE];

    put(&head, 1, 8); /* configuration index */
    put(&head, sizeof configuration, 8);
    buf_append(&head, configuration, sizeof configuration);
    put(&data, 1, 8);
    put(&data, segment_crc32(head.data, head.len, 0), 8);
    buf_append(&data, head.data, head.len);
    write_file("snapshot-3-40-1.meta", &data);
    marker_encode(&m, bytes);
    buf_clear(&data);
    buf_append(&data, bytes, sizeof bytes);
    write_file("snapshot-3-40-1", &data);
    buf_fini(&head);
    buf_fini(&data);
}

/* 0, with the index at which the log begins and the number of its entries. */
static int load(raft_index *start, size_t *n)
{
    struct loaded_log log;
    const int rv = log_load(&log, dir, LOADER_OURS);

    *start = log.first;
    *n = log.n;
    log_unload(&log);
    return rv;
}

/* A crash came after the leader's snapshot at 40 was written, and before the segments went that it replaces. */
static void segments_that_a_snapshot_has_replaced_are_removed(void **state)
{
    struct buf zeros = {0}, used, why = {0};
    raft_index start = 0;
    size_t at[4], n = 1;

    (void)state;
    write_metadata(1, 1, 3);
    write_marker();
    write_closed("0000000000000005-0000000000000008", 4);
    write_closed("0000000000000009-0000000000000010", 2);
    assert_int_equal(buf_resize(&zeros, SEGMENT_BYTES), 0);
    write_file("open-3", &zeros);
    assert_int_equal(load(&start, &n), RAFT_CORRUPT);
    write_file("open-3", &zeros);
    used = open_segment(2, 50, at);
    write_file("open-4", &used);
    assert_int_equal(examine(&why), QE_CORRUPT);
    assert_true(exists("0000000000000005-0000000000000008")); /* entries in an open one: that is something else */
    write_file("open-4", &zeros);
    assert_int_equal(examine(&why), 0);
    assert_false(exists("0000000000000005-0000000000000008"));
    assert_false(exists("0000000000000009-0000000000000010"));
    assert_int_equal(load(&start, &n), 0);
    assert_int_equal(start, 41);
    assert_int_equal(n, 0);
    buf_fini(&zeros);
    buf_fini(&used);
    buf_fini(&why);
}

/* After a marker the log begins anywhere: that is no gap. */
static void log_cut_by_a_marker_has_no_gap(void **state)
{
    struct buf why = {0}, b;
    size_t at[4];

    (void)state;
    write_marker();
    write_metadata(1, 1, 3);
    write_closed("0000000000000030-0000000000000042", 13);
    b = open_segment(1, 50, at);
    write_file("open-4", &b);
    assert_int_equal(examine(&why), 0);
    assert_true(exists("open-4"));
    buf_fini(&b);
    buf_fini(&why);
}

static void assert_loads(raft_index first, size_t entries)
{
    struct buf why = {0};
    raft_index start = 0;
    size_t n = 0;

    if (examine(&why))
        fail_msg("%s", buf_cstr(&why));
    buf_fini(&why);
    assert_int_equal(load(&start, &n), 0);
    assert_int_equal(start, first);
    assert_int_equal(n, entries);
}

/* Only the name of the damaged segment says that the open one begins at 39. */
static void damage_below_the_marker_is_dropped(void **state)
{
    size_t at[5];
    struct buf b = open_segment(4, 50, at);

    (void)state;
    write_metadata(1, 1, 3);
    write_marker();
    write_closed("snapshot-3-20-1.meta", 1);
    write_closed("snapshot-3-20-1", 1);
    write_closed("0000000000000030-0000000000000033", 4);
    write_closed("0000000000000034-0000000000000038", 2);
    write_file("open-4", &b);
    assert_loads(39, 4);
    assert_false(exists("snapshot-3-20-1"));
    assert_false(exists("0000000000000030-0000000000000033"));
    buf_fini(&b);
}

static void damaged_unused_segments_are_dropped(void **state)
{
    size_t at[3];
    struct buf b = open_segment(2, 50, at);

    (void)state;
    write_metadata(1, 1, 3);
    write_file("open-1", &b);
    memset(b.data, 0, b.len);
    b.data[5000] = 1;
    write_file("open-2", &b);
    b.len = 3;
    write_file("open-3", &b);
    assert_loads(1, 2);
    buf_fini(&b);
}

/* One is full but for 8 bytes, and the other one was
 * growing for a large entry. */
static void tails_at_the_end_of_the_file_are_cut(void **state)
{
    size_t at[3];
    struct buf b = open_segment(2, 50, at);

    (void)state;
    write_metadata(1, 1, 3);
    b.len = at[2] + 8;
    write_file("open-1", &b);
    b.len = at[2];
    add_batch(&b, 3, SEGMENT_ALLOCATED_BYTES);
    b.len = SEGMENT_ALLOCATED_BYTES;
    write_file("open-2", &b);
    assert_loads(1, 4);
    buf_fini(&b);
}

static void marker_survives_encoding(void **state)
{
    struct marker m = {12, 3, 9, 0x1234567890abcdef}, back;
    uint8_t bytes[MARKER_SIZE];

    (void)state;
    marker_encode(&m, bytes);
    assert_int_equal(marker_decode(bytes, sizeof bytes, &back), 0);
    assert_memory_equal(&m, &back, sizeof m);
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] ^= 1;
        assert_int_equal(marker_decode(bytes, sizeof bytes, &back), QE_CORRUPT);
        bytes[i] ^= 1;
    }
}

/* ---- Failure ------------------------------------------------------------------------------------------------------------- */

/* libraft would cut the segment at the damage and go on; every byte of every batch but the last is protected. */
static void flipped_byte_before_the_last_batch_is_refused(void **state)
{
    size_t at[5];
    struct buf b = open_segment(4, 700, at), why = {0};

    (void)state;
    write_metadata(1, 1, 3);
    for (size_t i = at[0]; i < at[3]; i += 13) {
        b.data[i] ^= 0x10;
        write_file("open-1", &b);
        b.data[i] ^= 0x10;
        if (i >= at[0] + 25 && i < at[0] + 28)
            continue;
        if (examine(&why) != QE_CORRUPT && scan("open-1", SEGMENT_OPEN, 1, 0).n_entries != 4)
            fail_msg("byte %zu flipped: not noticed", i);
        if (why.len)
            assert_says(&why, "open-1");
    }
    buf_fini(&b);
    buf_fini(&why);
}

static enum segment_tail tail_of(const struct buf *b)
{
    write_file("open-1", b);
    return scan("open-1", SEGMENT_OPEN, 1, 0).tail;
}

/* The last write has a header of several sectors, and begins at each possible place in a sector. */
static void any_missing_sectors_are_a_torn_write(void **state)
{
    enum { SECTOR = 512, SECTORS = 4, ENTRIES = 60 };
    struct segment_entry entries[ENTRIES];
    size_t at[2];

    (void)state;
    for (int i = 0; i < ENTRIES; i++)
        entries[i] = (struct segment_entry){3, SEGMENT_BARRIER, {"12345678", 8}};
    for (size_t len = 200; len < 200 + SECTOR; len += 8) {
        struct buf b = open_segment(1, len, at);

        for (unsigned lost = 1; lost < 1 << SECTORS; lost++) {
            segment_encode_batch(entries, ENTRIES, b.data + at[1]);
            for (size_t i = at[1]; i < at[1] + segment_batch_bytes(entries, ENTRIES); i++)
                if (lost >> (i / SECTOR - at[1] / SECTOR) & 1)
                    b.data[i] = 0;
            if (tail_of(&b) == SEGMENT_DAMAGED)
                fail_msg("the sectors %#x of a write at %zu are missing, and that counts as damage", lost, at[1]);
        }
        buf_fini(&b);
    }
}

static void flipped_bit_in_the_last_batch_is_damage(void **state)
{
    size_t at[3];
    struct buf b = open_segment(2, 700, at);

    (void)state;
    for (size_t bit = 8 * at[1]; bit < 8 * at[2]; bit += bit / 8 < at[1] + 32 ? 1 : 37) {
        b.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (tail_of(&b) != SEGMENT_DAMAGED)
            fail_msg("bit %zu of byte %zu is flipped, and that is not noticed", bit % 8, bit / 8);
        b.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    buf_fini(&b);
}

/* With few writes, the last block is also the first one. */
static void garbled_last_block_is_refused(void **state)
{
    size_t at[41];
    struct buf why = {0};

    (void)state;
    write_metadata(1, 1, 3);
    for (int batches = 5; batches <= 40; batches += 35) {
        struct buf b = open_segment(batches, 50, at);

        memset(b.data + (at[batches] - 1) / SEGMENT_BLOCK * SEGMENT_BLOCK, 0xa5, SEGMENT_BLOCK);
        write_file("open-1", &b);
        assert_int_equal(examine(&why), QE_CORRUPT);
        assert_says(&why, "truncate -s");
        buf_fini(&b);
    }
    buf_fini(&why);
}

/* Each number of the value looks like the start of a header of 1M. Checking them all would read 100G. */
static void torn_write_of_small_numbers_is_judged_quickly(void **state)
{
    const clock_t begun = clock();
    size_t at[2];
    struct buf b = open_segment(1, 50, at);

    (void)state;
    b.len = SEGMENT_BLOCK;
    while (b.len < 2 << 20)
        put(&b, 0x10001, 8);
    assert_int_equal(tail_of(&b), SEGMENT_TORN);
    assert_true(clock() - begun < 5 * CLOCKS_PER_SEC);
    buf_fini(&b);
}

static void cut_segment_before_a_used_one_is_refused(void **state)
{
    size_t at[4];
    struct buf b = open_segment(3, 100, at), why = {0};

    (void)state;
    write_metadata(1, 1, 3);
    write_file("open-2", &b);
    b.data[at[2] + 60] ^= 1;
    write_file("open-1", &b);
    assert_int_equal(examine(&why), QE_CORRUPT);
    assert_says(&why, "open-1");
    buf_fini(&b);
    buf_fini(&why);
}

static void truncated_open_segment_is_refused(void **state)
{
    size_t at[4];
    struct buf b = open_segment(3, 100, at), why = {0};

    (void)state;
    write_metadata(1, 1, 3);
    for (b.len = at[2] + 4; b.len < at[3]; b.len += 7) {
        write_file("open-1", &b);
        assert_int_equal(examine(&why), QE_CORRUPT);
        assert_says(&why, "truncated");
    }
    buf_fini(&b);
    buf_fini(&why);
}

static void refusal_changes_no_file(void **state)
{
    struct buf why = {0};

    (void)state;
    write_metadata(1, 1, 3);
    write_marker();
    write_closed("0000000000000030-0000000000000038", 2);
    write_closed("0000000000000039-0000000000000041", 2);
    assert_int_equal(examine(&why), QE_CORRUPT);
    assert_says(&why, "0000000000000039-0000000000000041");
    assert_says(&why, "quorumfs join");
    write_closed("0000000000000039-0000000000000041", 3);
    for (uint64_t applied = 41; applied <= 42; applied++) /* another entry, and a lost one */
        assert_int_equal(segment_examine(dir, cluster_id, &(struct store_position){.applied = applied, .term = 2}, &why), QE_CORRUPT);
    assert_int_equal(segment_verify(dir, cluster_id, NULL, &why), 0);
    assert_true(exists("0000000000000030-0000000000000038"));
    buf_fini(&why);
}

static void foreign_entry_is_refused(void **state)
{
    size_t at[2];
    struct buf b = open_segment(1, 100, at), why = {0};
    uint8_t other[STORE_CLUSTER_ID_SIZE] = {9};

    (void)state;
    write_metadata(1, 1, 3);
    write_file("open-1", &b);
    assert_int_equal(segment_examine(dir, other, NULL, &why), QE_CORRUPT);
    buf_fini(&b);
    buf_fini(&why);
}

/* Two successive states: versions differ by one, odd ones in metadata1, terms do not fall. */
static void metadata_must_follow_each_other(void **state)
{
    static const struct { uint64_t v1, t1, v2, t2; bool sound; } cases[] = {
        {1, 1, 2, 2, true}, {3, 3, 2, 2, true}, {3, 2, 2, 2, true}, {3, 3, 4, 4, true},
        {1, 1, 4, 4, false}, {5, 3, 2, 2, false}, {2, 1, 3, 2, false}, {3, 1, 2, 2, false}, {2, 1, 2, 1, false},
    };
    struct buf why = {0};
    char path[160];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        write_metadata(1, cases[i].v1, cases[i].t1);
        write_metadata(2, cases[i].v2, cases[i].t2);
        if ((examine(&why) == 0) != cases[i].sound)
            fail_msg("case %zu: %s", i, buf_cstr(&why));
    }
    write_metadata(1, 3, 3);
    snprintf(path, sizeof path, "%s/metadata2", dir);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(examine(&why), QE_CORRUPT);
    assert_says(&why, "metadata2");
    buf_fini(&why);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(crc_is_librafts),
        cmocka_unit_test_setup_teardown(open_segment_ends_in_zeros, setup, teardown),
        cmocka_unit_test_setup_teardown(torn_last_write_is_no_damage, setup, teardown),
        cmocka_unit_test_setup_teardown(interrupted_truncation_is_repaired, setup, teardown),
        cmocka_unit_test_setup_teardown(segment_that_could_not_be_closed_is_closed, setup, teardown),
        cmocka_unit_test_setup_teardown(open_segment_that_fits_no_gap_is_kept, setup, teardown),
        cmocka_unit_test_setup_teardown(segments_that_a_snapshot_has_replaced_are_removed, setup, teardown),
        cmocka_unit_test_setup_teardown(log_cut_by_a_marker_has_no_gap, setup, teardown),
        cmocka_unit_test_setup_teardown(damage_below_the_marker_is_dropped, setup, teardown),
        cmocka_unit_test_setup_teardown(damaged_unused_segments_are_dropped, setup, teardown),
        cmocka_unit_test_setup_teardown(tails_at_the_end_of_the_file_are_cut, setup, teardown),
        cmocka_unit_test_setup_teardown(truncated_open_segment_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(refusal_changes_no_file, setup, teardown),
        cmocka_unit_test(marker_survives_encoding),
        cmocka_unit_test_setup_teardown(flipped_byte_before_the_last_batch_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(any_missing_sectors_are_a_torn_write, setup, teardown),
        cmocka_unit_test_setup_teardown(flipped_bit_in_the_last_batch_is_damage, setup, teardown),
        cmocka_unit_test_setup_teardown(garbled_last_block_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(torn_write_of_small_numbers_is_judged_quickly, setup, teardown),
        cmocka_unit_test_setup_teardown(cut_segment_before_a_used_one_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(foreign_entry_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(metadata_must_follow_each_other, setup, teardown),
    };

    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests_name("segment", tests, NULL, NULL);
}
