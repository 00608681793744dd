#include "fs/cmd/base/checksum.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replica/replica.h"
#include "store/base/err.h"
#include "store/base/fds.h"

enum { PIECE = 64 << 10, SECTOR = 512 }; /* a database has whole sectors */

static int nameless_file(const char *dir)
{
    int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    struct buf path = {0};

    if (fd >= 0 || errno != EOPNOTSUPP || buf_printf(&path, "%s/snapshot.XXXXXX", dir))
        return fd;
    fd = mkostemp((char *)path.data, O_CLOEXEC);
    if (fd >= 0)
        unlink((char *)path.data);
    buf_fini(&path);
    return fd;
}

/* Copies `size` bytes, and compares their digest with what follows them. QE_IO sets errno. */
static int copy_and_compare(int in, int out, off_t size)
{
    uint8_t piece[PIECE], digest[SHA256_DIGEST_LENGTH];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool ok = context && EVP_DigestInit_ex(context, EVP_sha256(), NULL);

    if (!ok) {
        EVP_MD_CTX_free(context);
        return replica_openssl_error();
    }
    errno = EIO; /* for what fails without one */
    for (off_t left = size; ok && left;) {
        const ssize_t n = read(in, piece, left < PIECE ? (size_t)left : PIECE);

        ok = n > 0 && EVP_DigestUpdate(context, piece, (size_t)n) &&
             !fds_write_all(out, piece, (size_t)n);
        left -= n;
    }
    ok = ok && EVP_DigestFinal_ex(context, digest, NULL) &&
         read(in, piece, sizeof digest) == sizeof digest;
    EVP_MD_CTX_free(context);
    return !ok ? QE_IO : memcmp(piece, digest, sizeof digest) ? QE_CORRUPT : 0;
}

int checksum_strip(const char *path, const char *dir, int *fd, struct buf *why)
{
    struct stat st;
    int in, err;

    *fd = -1;
    if (stat(path, &st) || !S_ISREG(st.st_mode) || st.st_size % SECTOR != SHA256_DIGEST_LENGTH ||
        st.st_size < SECTOR)
        return 0;
    in = open(path, O_RDONLY | O_CLOEXEC);
    *fd = in < 0 ? -1 : nameless_file(dir);
    err = *fd < 0 ? QE_IO : copy_and_compare(in, *fd, st.st_size - SHA256_DIGEST_LENGTH);
    if (err == QE_IO)
        buf_printf(why, "cannot copy \"%s\" to \"%s\": %s", path, dir, strerror(errno));
    else if (err == QE_CRYPTO)
        buf_printf(why, "cannot check \"%s\": %s", path, qfs_strerror(err));
    else if (err)
        buf_printf(why,
                   "\"%s\" is damaged: its last 32 bytes are not the SHA-256 of the rest; use "
                   "another copy or backup",
                   path);
    if (in >= 0)
        close(in);
    if (err && *fd >= 0) {
        close(*fd);
        *fd = -1;
    }
    return err;
}

void checksum_rename_in(struct buf *why, const char *copy, const char *name)
{
    const char *text = buf_cstr(why), *at = strstr(text, copy);
    struct buf better = {0};

    if (at && !buf_printf(&better, "%.*s%s%s", (int)(at - text), text, name, at + strlen(copy)))
        buf_move(why, &better);
}
