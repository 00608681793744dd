#include "replica/fleet/contacts.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replica/dir/dir.h"
#include "store/base/log.h"

static void take_line(const char *line, struct relay_peer *out)
{
    char *rest;
    const unsigned long id = strtoul(line, &rest, 10);

    if (id == 0 || id > STORE_MEMBER_ID_MAX || *rest != ' ')
        return;
    snprintf(out->address, sizeof out->address, "%.*s", (int)strcspn(rest + 1, "\n"), rest + 1);
    out->id = store_address_ok(out->address) ? (uint32_t)id : 0;
}

void contacts_read(struct contacts *c, const char *dir)
{
    struct buf text = {0};
    const char *line =
        dir_read_file(dir, DIR_PARENT, 2 * sizeof c->list, &text) ? NULL : buf_cstr(&text);

    *c = (struct contacts){.changed = false};
    for (size_t i = 0; line && i < CONTACTS_MAX; i++) {
        take_line(line, &c->list[i]);
        line = strchr(line, '\n');
        line = line ? line + 1 : NULL;
    }
    buf_fini(&text);
}

void contacts_write(struct contacts *c, const char *dir)
{
    char *path = c->changed ? path_join(dir, DIR_PARENT) : NULL;
    const int fd = path ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600) : -1;
    bool failed = c->changed && fd < 0;

    for (size_t i = 0; fd >= 0 && !failed && i < CONTACTS_MAX; i++)
        failed =
            c->list[i].id && dprintf(fd, "%" PRIu32 " %s\n", c->list[i].id, c->list[i].address) < 0;
    if (failed)
        log_warn("relay",
                 "cannot save for the next start from which machine this reader gets its changes: "
                 "%s; check the disk of the data directory",
                 strerror(errno));
    if (fd >= 0)
        close(fd);
    free(path);
    c->changed = false;
}

/* The place that the machine has, or else the first empty one. CONTACTS_MAX: there is neither. */
static size_t place_of(const struct contacts *c, uint32_t id)
{
    size_t empty = CONTACTS_MAX;

    for (size_t i = CONTACTS_MAX; i-- > 0;) {
        if (c->list[i].id == id)
            return i;
        empty = c->list[i].id ? empty : i;
    }
    return empty;
}

static void put(struct contacts *c, size_t i, const struct relay_peer *peer)
{
    assert(i < CONTACTS_MAX);
    c->changed =
        c->changed || c->list[i].id != peer->id || strcmp(c->list[i].address, peer->address) != 0;
    c->list[i] = *peer;
}

void contacts_note_parent(struct contacts *c, const struct relay_peer *parent)
{
    const size_t i = place_of(c, parent->id);

    memmove(c->list + 1, c->list, (i < CONTACTS_MAX ? i : i - 1) * sizeof *c->list);
    put(c, 0, parent);
}

void contacts_note(struct contacts *c, const struct relay_peer *peer)
{
    const size_t i = place_of(c, peer->id);

    if (peer->id && *peer->address && i < CONTACTS_MAX)
        put(c, i, peer);
}

void contacts_drop(struct contacts *c, size_t i)
{
    put(c, i, &(struct relay_peer){.id = 0});
}
