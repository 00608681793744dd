/* A reader whose database is damaged at its start begins with a blank one. That has the members and
 * no tree, and gives way to the copy that the reader fetches.
 *
 * The members come from the file DIR/members, which each reader keeps up to date:
 *
 *     kind 1                      enum store_invite_kind of this reader
 *     next 7                      above every id that was given out
 *     member 2 KEY HOST:PORT      a line for each; KEY in hexadecimal */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replica/fleet/fleet.h"
#include "replica/member.h"
#include "store/base/clock.h"
#include "store/base/hex.h"
#include "store/base/log.h"

enum { TEXT_MAX = (STORE_MEMBERS_MAX + 1) * (STORE_ADDRESS_MAX + 100) };

struct known {
    struct buf text; /* the addresses point into it */
    unsigned kind;
    int64_t next;
    struct store_member members[STORE_MEMBERS_MAX];
    uint8_t keys[STORE_MEMBERS_MAX][STORE_KEY_SIZE];
    size_t n;
};

/* ---- Writing ---- */

static int describe(struct replica *r, struct buf *out)
{
    struct store_fleet_row own;
    struct member_row *rows;
    int64_t next;
    size_t n;
    int err;

    if (!fleet_table_get(&r->readers, r->id.member_id, &own))
        return 0; /* it was removed */
    err = member_table_copy(&r->members, &rows, &n, &next);
    if (err)
        return err;
    err = buf_printf(out, "kind %u\nnext %" PRId64 "\n", own.kind, next);
    for (size_t i = 0; !err && i < n; i++) {
        char key[HEX_SIZE(STORE_KEY_SIZE)];

        hex_put(rows[i].key, STORE_KEY_SIZE, key);
        if (rows[i].has_key && *rows[i].address)
            err = buf_printf(out, "member %" PRIu32 " %s %s\n", rows[i].id, key, rows[i].address);
    }
    free(rows);
    return err;
}

static const char *member_lines(struct buf *text)
{
    const char *first = strstr(buf_cstr(text), "member ");

    return first ? first : "";
}

/* `next` grows with each new reader, which is not worth a flush on all the others. */
bool blank_prepare(struct replica *r)
{
    struct buf was = {0}, is = {0}, why = {0};
    int err = store_is_blank(r->store) ? 0 : describe(r, &is);

    if (!err && is.len &&
        (dir_read_file(r->dir.path, DIR_MEMBERS, TEXT_MAX, &was) ||
         strcmp(member_lines(&was), member_lines(&is)) != 0))
        err = dir_write_file(r->dir.path, DIR_MEMBERS, is.data, is.len, &why);
    buf_fini(&was);
    buf_fini(&is);
    buf_fini(&why);
    return !err;
}

/* ---- Reading ---- */

static bool take_member(struct known *k, uint32_t id, const char *rest)
{
    const size_t key_len = HEX_SIZE(STORE_KEY_SIZE) - 1;

    if (k->n == STORE_MEMBERS_MAX || *rest++ != ' ' ||
        !hex_take(rest, k->keys[k->n], STORE_KEY_SIZE) || rest[key_len] != ' ')
        return false;
    k->members[k->n] = (struct store_member){
        .id = id, .address = rest + key_len + 1, .role = STORE_MEMBER_VOTER, .key = k->keys[k->n]};
    return store_address_ok(k->members[k->n++].address);
}

static bool take_line(struct known *k, char *line)
{
    const char *word = strsep(&line, " ");
    const unsigned long number = line ? strtoul(line, &line, 10) : 0;

    if (number == 0 || number > STORE_MEMBER_ID_MAX + 1UL)
        return !*word;
    if (strcmp(word, "kind") == 0)
        k->kind = (unsigned)number;
    else if (strcmp(word, "next") == 0)
        k->next = (int64_t)number;
    return strcmp(word, "member") != 0 || take_member(k, (uint32_t)number, line);
}

/* k->text has to be freed. */
static bool read_known(const char *dir, struct known *k)
{
    bool sound;

    *k = (struct known){.n = 0};
    sound = !dir_read_file(dir, DIR_MEMBERS, TEXT_MAX, &k->text) && !buf_append(&k->text, "", 1);
    for (char *rest = (char *)k->text.data; sound && rest;)
        sound = take_line(k, strsep(&rest, "\n"));
    return sound && k->kind && k->n > 0;
}

unsigned blank_kind(struct replica *r)
{
    struct known k;
    const unsigned kind = read_known(r->dir.path, &k) ? k.kind : 0;

    buf_fini(&k.text);
    return kind;
}

int blank_make(struct replica *r, struct buf *why)
{
    struct known k;
    const bool sound = read_known(r->dir.path, &k);
    struct store_initial initial = {.epoch = r->id.epoch,
                                    .root_uid = geteuid(),
                                    .root_gid = getegid(),
                                    .time_ns = clock_realtime_ns(),
                                    .members = k.members,
                                    .n_members = k.n,
                                    .level = STORE_FLEET_LEVEL,
                                    .blank = true,
                                    .next_member = k.next};
    int err = QE_CORRUPT;

    memcpy(initial.cluster_id, r->id.cluster_id, sizeof initial.cluster_id);
    if (sound) {
        pin_translate(&r->dir, why);
        log_error("replica", "this reader gives up its database, and fetches another one: %.*s",
                  (int)strcspn(buf_cstr(why), "\n;"), buf_cstr(why));
        buf_clear(why);
        err = dir_remove_database(r->dir.path, why);
    } else {
        buf_printf(why, "; this reader no longer knows the members: let it join anew");
    }
    if (!err)
        err = store_create(r->dir.path, &initial, why);
    buf_fini(&k.text);
    return err;
}
