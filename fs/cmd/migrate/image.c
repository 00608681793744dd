#include "fs/cmd/migrate/image.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fs/etcd/wire/unpack.h"
#include "fs/cmd/migrate/bolt.h"
#include "replica/replica.h"
#include "store/base/text.h"
#include "store/keys.h"

enum {
    REVISION_SIZE = 17, /* the name of a change: revision 8, '_', position 8; a deletion adds 't' */
    QUIET_MS = 1000,
    QUIET_TIMES = 60,
};

/* ---- Buckets ---- */

static uint64_t be64_get(const void *bytes)
{
    uint64_t n;

    memcpy(&n, bytes, sizeof n);
    return be64toh(n);
}

struct unpacking {
    const ProtobufCMessageDescriptor *type;
    struct image_list *list;
    struct buf *cut_name;
};

/* protobuf-c would cut a string at a NUL, and so make one name of another. */
static bool has_cut_name(const struct unpacking *u, struct store_bytes message)
{
    const uint8_t *at = message.data, *end = at + message.len;
    struct wire_field f;

    while (at < end && unpack_field(&at, end, &f)) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field(u->type, f.number);

        if (field && field->type == PROTOBUF_C_TYPE_STRING && f.data &&
            memchr(f.data, 0, f.value)) {
            text_escape(u->cut_name, f.data, f.value, TEXT_LINE, "%");
            return true;
        }
    }
    return false;
}

static int unpack_entry(void *data, struct store_bytes key, struct store_bytes value)
{
    const struct unpacking *u = data;
    struct image_list *list = u->list;

    (void)key;
    if (has_cut_name(u, value))
        return QE_RANGE;
    client_memory(ARRAY_RESERVE(list->all, list->cap, list->n + 1) ? NULL : list);
    list->all[list->n] = protobuf_c_message_unpack(u->type, NULL, value.len, value.data);
    if (!list->all[list->n])
        return QE_CORRUPT;
    list->n++;
    return 0;
}

static int unpack_bucket(const struct bolt *bolt, const char *name,
                         const ProtobufCMessageDescriptor *type, struct image *image,
                         struct image_list *out)
{
    return bolt_each(bolt, name, unpack_entry, &(struct unpacking){type, out, &image->cut_name});
}

static bool is_word(struct store_bytes bytes, const char *word)
{
    return !store_bytes_compare(bytes, (struct store_bytes){word, strlen(word)});
}

static int take_auth(void *data, struct store_bytes key, struct store_bytes value)
{
    struct image *image = data;

    if (is_word(key, "authEnabled"))
        image->auth_is_enabled = is_word(value, "\1");
    else if (is_word(key, "authRevision") && value.len == 8)
        image->auth_revision = be64_get(value.data);
    return 0;
}

static int read_users(const struct bolt *bolt, struct image *image)
{
    int err = bolt_each(bolt, "auth", take_auth, image);

    if (!err)
        err = unpack_bucket(bolt, "authUsers", &etcdserverpb__stored_user__descriptor, image,
                            &image->users);
    return err ? err
               : unpack_bucket(bolt, "authRoles", &etcdserverpb__stored_role__descriptor, image,
                               &image->roles);
}

/* etcd writes the key as the first field. A restore with --bump-revision leaves an empty record. */
static int take_change(void *data, struct store_bytes name, struct store_bytes record)
{
    const uint8_t *at = record.data;
    struct image *image = data;
    struct wire_field key;

    if (name.len < REVISION_SIZE)
        return QE_CORRUPT;
    image->revision = (int64_t)(be64_get(name.data) & INT64_MAX);
    if (!record.len)
        return 0;
    if (!unpack_field(&at, at + record.len, &key) || key.number != 1 ||
        key.type != PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED)
        return QE_CORRUPT;
    client_memory(ARRAY_RESERVE(image->keys, image->cap_keys, image->n_keys + 1) ? NULL : image);
    image->keys[image->n_keys] = (struct image_key){
        {key.data, (size_t)key.value}, record, image->n_keys, name.len > REVISION_SIZE};
    image->n_keys++;
    return 0;
}

static int by_key(const void *one, const void *other)
{
    const struct image_key *a = one, *b = other;
    const int order = store_bytes_compare(a->key, b->key);

    return order ? order : (a->order > b->order) - (a->order < b->order);
}

static int read_keys(const struct bolt *bolt, struct image *image)
{
    const int err = bolt_each(bolt, "key", take_change, image);
    struct image_key *keys = image->keys;
    size_t kept = 0;

    if (err || !keys)
        return err;
    qsort(keys, image->n_keys, sizeof *keys, by_key);
    for (size_t i = 0; i < image->n_keys; i++)
        if (!keys[i].is_deleted &&
            (i + 1 == image->n_keys || store_bytes_compare(keys[i].key, keys[i + 1].key)))
            keys[kept++] = keys[i];
    image->n_keys = kept;
    return 0;
}

/* ---- The file ---- */

/* A snapshot has its SHA-256 behind the last page. The database of a member has none. */
static int check_hash(struct store_bytes file)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];

    if (file.len % 512 == 0)
        return 0;
    if (file.len % 512 != sizeof hash)
        return QE_CORRUPT;
    if (!SHA256(file.data, file.len - sizeof hash, hash))
        return replica_openssl_error();
    return memcmp(hash, (const uint8_t *)file.data + file.len - sizeof hash, sizeof hash)
               ? QE_CORRUPT
               : 0;
}

static int read_file(struct client *c, int fd, const char *name, bool with_keys,
                     struct image *image)
{
    struct stat st;
    struct bolt bolt;
    void *bytes;
    int err;

    if (fstat(fd, &st) || !S_ISREG(st.st_mode) || !st.st_size)
        return client_fail(c, "%s is not a file from etcdctl snapshot save", name);
    bytes = mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (bytes == MAP_FAILED)
        return client_fail(c, "cannot read %s: %s", name, strerror(errno));
    image->file = (struct store_bytes){bytes, (size_t)st.st_size};
    err = bolt_open(image->file, &bolt);
    if (!err)
        err = check_hash(image->file);
    if (!err)
        err = read_users(&bolt, image);
    if (!err && with_keys)
        err = read_keys(&bolt, image);
    if (!err && with_keys)
        err = unpack_bucket(&bolt, "lease", &etcdserverpb__stored_lease__descriptor, image,
                            &image->leases);
    if (image->cut_name.len)
        return client_fail(c,
                           "%s has the user or role \"%s\", and a name with a NUL cannot be moved; "
                           "delete it in etcd",
                           name, buf_cstr(&image->cut_name));
    if (err == QE_CORRUPT)
        return client_fail(c, "%s is damaged, or truncated: copy or save the snapshot again", name);
    if (err == QE_CRYPTO)
        return client_fail(c, "cannot check %s: %s", name, qfs_strerror(err));
    return err ? client_fail(c, "%s is not a snapshot of etcd 3", name) : 0;
}

int image_open(struct client *c, const char *path, struct image *out)
{
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    int status;

    if (fd < 0)
        return client_fail(c, "cannot read \"%s\": %s; a running etcd is given as http://HOST:PORT",
                           path, strerror(errno));
    status = read_file(c, fd, client_format(c, "\"%s\"", path), true, out);
    close(fd);
    return status;
}

static int download(struct remote *from, FILE *file, const char *dir)
{
    const Etcdserverpb__SnapshotRequest request = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    Etcdserverpb__SnapshotResponse *piece =
        remote_stream(from, REMOTE_METHOD("Maintenance/Snapshot", snapshot), &request);
    enum channel_event event = piece ? CHANNEL_MESSAGE : CHANNEL_END;
    int error = 0;

    for (int quiet = 0; event != CHANNEL_END && !error && quiet < QUIET_TIMES;) {
        if (piece && piece->blob.len && !fwrite(piece->blob.data, piece->blob.len, 1, file))
            error = errno;
        quiet = piece ? 0 : quiet + 1;
        remote_free(piece);
        event = remote_next(from, &etcdserverpb__snapshot_response__descriptor, QUIET_MS, &piece);
    }
    remote_free(piece);
    remote_hang_up(from);
    if (error || fflush(file))
        return client_fail(from->c, "cannot write the snapshot to %s: %s; TMPDIR chooses the place",
                           dir, strerror(error ? error : errno));
    if (event != CHANNEL_END)
        from->outcome = (struct outcome){RPC_UNAVAILABLE, "it does not answer"};
    return from->outcome.code ? remote_fail(from, "fetch the snapshot with the passwords") : 0;
}

int image_fetch_users(struct remote *from, struct image *out)
{
    const char *dir = getenv("TMPDIR") ? getenv("TMPDIR") : "/var/tmp";
    char *path = client_format(from->c, "%s/quorumfs-etcd.XXXXXX", dir);
    const int fd = mkostemp(path, O_CLOEXEC);
    FILE *file;
    int status;

    if (fd < 0)
        return client_fail(from->c, "cannot write to %s: %s", dir, strerror(errno));
    unlink(path);
    file = client_memory(fdopen(fd, "w"));
    status = download(from, file, dir);
    if (!status)
        status = read_file(from->c, fd, client_format(from->c, "the snapshot of %s", from->side),
                           false, out);
    fclose(file);
    return status;
}

static void free_list(struct image_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        remote_free(list->all[i]);
    free(list->all);
}

void image_close(struct image *image)
{
    if (image->file.data)
        munmap((void *)(uintptr_t)image->file.data, image->file.len);
    free_list(&image->users);
    free_list(&image->roles);
    free_list(&image->leases);
    free(image->keys);
    buf_fini(&image->cut_name);
    *image = (struct image){0};
}
