#include "fs/mount/control/tar/unpack.h"

#include <ctype.h>
#include <errno.h>
#include <linux/limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "fs/common/libarchive.h"

enum { DATA_MAX = 64 << 10, TEXT_MAX = 512 };

struct unpacker {
    int sock;
    bool begun;                     /* the daemon has sent something */
    char in[UNPACK_SEND_MAX];
    size_t out_len;
    char out[UNPACK_ANSWER_MAX];    /* records that are still to be sent */
};

static void flush(struct unpacker *u)
{
    if (u->out_len && send(u->sock, u->out, u->out_len, MSG_NOSIGNAL) != (ssize_t)u->out_len)
        _exit(1); /* the daemon has given up */
    u->out_len = 0;
}

static void out_add(struct unpacker *u, const void *data, size_t len)
{
    if (len)
        memcpy(u->out + u->out_len, data, len);
    u->out_len += len;
}

/* Begins a record, for which there is room then. */
static void out_record(struct unpacker *u, const struct unpack_record *r)
{
    if (u->out_len + sizeof *r + r->len > sizeof u->out)
        flush(u);
    if (sizeof *r + r->len > sizeof u->out)
        _exit(1);
    out_add(u, r, sizeof *r);
}

/* Ends an answer: the daemon looks at the first record of a message only. */
static void out_last(struct unpacker *u, enum unpack_kind kind, int64_t size, const char *text)
{
    const size_t len = text ? strlen(text) : 0;

    flush(u);
    out_record(u, &(struct unpack_record){.kind = kind, .size = size, .len = (uint32_t)len});
    out_add(u, text, len);
    flush(u);
}

/* archive_read_callback: the daemon's next bytes. */
static la_ssize_t on_read(struct archive *a, void *data, const void **out)
{
    struct unpacker *u = data;
    ssize_t n;

    (void)a;
    if (u->begun)
        out_last(u, UNPACK_MORE, 0, NULL);
    u->begun = true;
    do
        n = recv(u->sock, u->in, sizeof u->in, 0);
    while (n < 0 && errno == EINTR);
    if (n <= 0)
        _exit(0); /* the file was closed */
    *out = u->in;
    return n;
}

/* GNU tar writes `=` and `%` in names of attributes as %3D and %25, and libarchive other bytes likewise. */
static size_t decode(const char *name, char *out) /* NULL: only counts */
{
    size_t n = 0;
    unsigned byte;

    for (; *name; name++) {
        const bool coded = *name == '%' && isxdigit((unsigned char)name[1]) && isxdigit((unsigned char)name[2]) && sscanf(name + 1, "%2x", &byte) == 1;

        if (out)
            out[n] = coded ? (char)byte : *name;
        n++;
        name += coded ? 2 : 0;
    }
    return n;
}

struct xattr {
    const char *name; /* as libarchive gives it */
    const void *value;
    size_t len;
};

[[noreturn]] static void refuse(struct unpacker *u, const char *path, const char *what)
{
    char text[TEXT_MAX];

    snprintf(text, sizeof text, "\"%.200s\" has %s", path ? path : "", what);
    out_last(u, UNPACK_FAILED, 0, text);
    _exit(0);
}

/* The xattrs of an entry. The caller frees them. */
static struct xattr *xattrs_of(struct archive_entry *e, size_t *n)
{
    struct xattr *all = calloc((size_t)libarchive.archive_entry_xattr_reset(e) + 1, sizeof *all);

    if (!all)
        _exit(1);
    for (*n = 0; libarchive.archive_entry_xattr_next(e, &all[*n].name, &all[*n].value, &all[*n].len) == ARCHIVE_OK;)
        ++*n;
    return all;
}

/* bsdtar writes each xattr in two ways, and libarchive decodes the name of only one of them. Whether
 * `x` is that one, and would become another name if it were decoded again. */
static bool is_decoded(const struct xattr *all, size_t n, const struct xattr *x)
{
    const size_t len = strlen(x->name);
    char name[XATTR_NAME_MAX];

    for (const struct xattr *o = all; o < all + n && len <= sizeof name && decode(x->name, NULL) != len; o++)
        if (o->len == x->len && decode(o->name, NULL) == len && decode(o->name, name) && !memcmp(name, x->name, len) &&
            (!x->len || !memcmp(o->value, x->value, x->len)))
            return true;
    return false;
}

/* Sends both lengths of each xattr, then the bytes. Returns their size. `u` NULL: only counts. */
static size_t out_xattrs(struct unpacker *u, struct archive_entry *e)
{
    size_t n, size = 0;
    struct xattr *all = xattrs_of(e, &n);

    for (const struct xattr *x = all; x < all + n; x++) {
        const uint32_t lens[2] = {(uint32_t)decode(x->name, NULL), (uint32_t)x->len};

        if (is_decoded(all, n, x))
            continue;
        size += sizeof lens + lens[0] + x->len;
        if (!u)
            continue;
        out_add(u, lens, sizeof lens);
        u->out_len += decode(x->name, u->out + u->out_len);
        out_add(u, x->value, x->len);
    }
    free(all);
    return size;
}

/* A name that is too long is left out: then the number counts. */
static void set_owner(char out[UNPACK_OWNER_SIZE], const char *name)
{
    if (name && strlen(name) < UNPACK_OWNER_SIZE)
        strcpy(out, name);
}

/* The process has the locale "C", in which names come as they are. In one of UTF-8 libarchive would
 * bring them to Unicode's form NFC, and two names could become one. */
static const char *path_of(struct archive_entry *e)
{
    const char *path = libarchive.archive_entry_pathname(e);

    return path ? path : libarchive.archive_entry_pathname_utf8(e);
}

/* Times beyond the years 1677 to 2262 become the nearest one that fits. */
static int64_t ns_of(int64_t seconds, long ns)
{
    const int64_t most = INT64_MAX / 1000000000 - 1;

    return (seconds > most ? most : seconds < -most ? -most : seconds) * 1000000000 + ns;
}

static void out_entry(struct unpacker *u, struct archive_entry *e)
{
    const char *path = path_of(e), *link = libarchive.archive_entry_hardlink(e), *target = link ? link : libarchive.archive_entry_symlink(e);
    struct unpack_record r = {.kind = UNPACK_ENTRY, .mode = link ? 0 : (uint32_t)libarchive.archive_entry_mode(e),
                              .uid = (uint32_t)libarchive.archive_entry_uid(e), .gid = (uint32_t)libarchive.archive_entry_gid(e), .size = libarchive.archive_entry_size(e)};
    size_t xattrs = out_xattrs(NULL, e), len;

    set_owner(r.user, libarchive.archive_entry_uname(e));
    set_owner(r.group, libarchive.archive_entry_gname(e));
    r.mtime_ns = ns_of(libarchive.archive_entry_mtime(e), libarchive.archive_entry_mtime_nsec(e));
    r.path_len = path ? (uint32_t)strlen(path) : 0;
    r.target_len = target ? (uint32_t)strlen(target) : 0;
    len = r.path_len + r.target_len + xattrs;
    if (!r.path_len || len > UNPACK_ANSWER_MAX - sizeof r)
        refuse(u, path, "a name or attributes that are too long");
    if (r.uid != libarchive.archive_entry_uid(e) || r.gid != libarchive.archive_entry_gid(e))
        refuse(u, path, "an owner or a group that does not fit into 32 bits");
    r.len = (uint32_t)len;
    out_record(u, &r);
    out_add(u, path, r.path_len);
    out_add(u, target, r.target_len);
    (void)out_xattrs(u, e);
}

/* Sends the content of an entry. The result is libarchive's. */
static int out_content(struct unpacker *u, struct archive *a)
{
    const char *bytes;
    size_t len;
    la_int64_t off;
    int rc;

    while ((rc = libarchive.archive_read_data_block(a, (const void **)&bytes, &len, &off)) == ARCHIVE_OK)
        for (size_t done = 0; done < len;) {
            const size_t n = len - done < DATA_MAX ? len - done : DATA_MAX;

            out_record(u, &(struct unpack_record){.kind = UNPACK_DATA, .size = off + (la_int64_t)done, .len = (uint32_t)n});
            out_add(u, bytes + done, n);
            done += n;
        }
    if (rc == ARCHIVE_EOF)
        out_record(u, &(struct unpack_record){.kind = UNPACK_DONE});
    return rc;
}

static void fail(struct unpacker *u, struct archive *a, bool any)
{
    char text[TEXT_MAX];
    const char *why = libarchive.archive_error_string(a);

    if (any)
        snprintf(text, sizeof text, "the archive is damaged: %.400s", why ? why : "no reason is known");
    else
        snprintf(text, sizeof text, "%s", UNPACK_NO_TAR);
    out_last(u, UNPACK_FAILED, 0, text);
}

/* Reads the next header. The only warning that is no damage is about a name that is not ASCII. */
static int next_header(struct archive *a, struct archive_entry **e)
{
    enum { LINUX_EFTYPE = 134 }; /* libarchive takes it for EILSEQ if it was built with headers that have it */
    const int rc = libarchive.archive_read_next_header(a, e);

    return rc == ARCHIVE_WARN && (libarchive.archive_errno(a) == EILSEQ || libarchive.archive_errno(a) == LINUX_EFTYPE) ? ARCHIVE_OK : rc;
}

/* An archive ends with two blocks of zeros, but libarchive is content with one. An archive without entries may have a global header before them. */
static bool ends_well(struct archive *a, bool any)
{
    enum { END_BYTES = 1024 };
    const int64_t len = libarchive.archive_filter_bytes(a, 0) - libarchive.archive_read_header_position(a);

    return any ? len == END_BYTES : len >= END_BYTES;
}

void unpack_main(int sock, const void *data)
{
    struct unpacker *u = calloc(1, sizeof *u);
    struct archive *a = u ? libarchive.archive_read_new() : NULL;
    struct archive_entry *e;
    bool any = false;
    int rc;

    (void)data;
    if (!a) {
        free(u);
        return;
    }
    u->sock = sock;
    libarchive.archive_read_support_format_tar(a); /* and no filters: some start programs */
    rc = libarchive.archive_read_open(a, u, NULL, on_read, NULL);
    while (rc == ARCHIVE_OK && (rc = next_header(a, &e)) == ARCHIVE_OK) {
        any = true;
        out_entry(u, e);
        rc = out_content(u, a);
        if (rc == ARCHIVE_EOF)
            rc = ARCHIVE_OK;
    }
    if (rc == ARCHIVE_EOF && !ends_well(a, any))
        out_last(u, UNPACK_FAILED, 0, "the archive is damaged: a header has become zeros");
    else if (rc == ARCHIVE_EOF)
        out_last(u, UNPACK_END, libarchive.archive_filter_bytes(a, 0), NULL);
    else
        fail(u, a, any || rc == ARCHIVE_WARN);
    libarchive.archive_read_free(a);
    free(u);
}
