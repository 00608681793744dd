#include "fs/etcd/wire/byte_queue.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

enum {
    PIECE_MIN = 472, /* with its head 512 bytes */
    PIECE_MAX = 64 << 10,
    ADOPT_MIN = 2048,
    RELEASED_AT_ONCE = 8 << 20, /* a multiple of the size of a page */
};

struct byte_queue_piece {
    struct byte_queue_piece *next;
    uint8_t *data; /* `room`, or a buffer that was taken over */
    size_t pos, len, cap;
    uint8_t room[];
};

static struct byte_queue_piece *add_piece(struct byte_queue *queue, size_t cap)
{
    struct byte_queue_piece *piece = malloc(sizeof *piece + cap);

    if (!piece)
        return NULL;
    *piece = (struct byte_queue_piece){.data = piece->room, .cap = cap};
    *(queue->last ? &queue->last->next : &queue->first) = piece;
    queue->last = piece;
    return piece;
}

uint8_t *byte_queue_extend(struct byte_queue *queue, size_t len)
{
    struct byte_queue_piece *piece = queue->last;

    assert(len);
    if (!piece || piece->cap - piece->len < len) {
        /* Pieces grow while short messages follow each other. */
        size_t cap = piece && piece->data == piece->room ? 2 * piece->cap : PIECE_MIN;

        cap = cap < PIECE_MAX ? cap : PIECE_MAX;
        piece = add_piece(queue, cap > len ? cap : len);
        if (!piece)
            return NULL;
    }
    piece->len += len;
    queue->len += len;
    return piece->data + piece->len - len;
}

bool byte_queue_append(struct byte_queue *queue, const void *data, size_t len)
{
    uint8_t *to = len ? byte_queue_extend(queue, len) : NULL;

    if (to)
        memcpy(to, data, len);
    return to || !len;
}

bool byte_queue_adopt(struct byte_queue *queue, struct buf *bytes)
{
    struct byte_queue_piece *piece = bytes->len < ADOPT_MIN ? NULL : add_piece(queue, 0);
    bool ok = piece || byte_queue_append(queue, bytes->data, bytes->len);

    if (piece) {
        piece->data = bytes->data;
        piece->len = bytes->len;
        piece->cap = bytes->cap;
        queue->len += bytes->len;
        *bytes = (struct buf){0};
    }
    buf_fini(bytes);
    return ok;
}

void byte_queue_join(struct byte_queue *queue, struct byte_queue *more)
{
    if (!more->first)
        return;
    *(queue->last ? &queue->last->next : &queue->first) = more->first;
    queue->last = more->last;
    queue->len += more->len;
    *more = (struct byte_queue){0};
}

/* The kernel takes a tenth of a second to free 1G. So a long piece gives its pages back in parts,
 * while it is sent. The last `n` bytes have just been taken. */
static void release_taken(const struct byte_queue_piece *piece, size_t n)
{
    const size_t beyond = (uintptr_t)(piece->data + piece->pos) % RELEASED_AT_ONCE;

    if (beyond < n && piece->pos >= beyond + RELEASED_AT_ONCE)
        (void)madvise(piece->data + piece->pos - beyond - RELEASED_AT_ONCE, RELEASED_AT_ONCE,
                      MADV_DONTNEED);
}

void byte_queue_take(struct byte_queue *queue, size_t len, uint8_t *to)
{
    assert(len <= queue->len);
    queue->len -= len;
    while (len) {
        struct byte_queue_piece *piece = queue->first;
        size_t n;

        assert(piece);
        n = piece->len - piece->pos < len ? piece->len - piece->pos : len;
        if (to) {
            memcpy(to, piece->data + piece->pos, n);
            to += n;
        }
        piece->pos += n;
        len -= n;
        if (piece->pos < piece->len) {
            release_taken(piece, n);
            break;
        }
        queue->first = piece->next;
        if (!queue->first)
            queue->last = NULL;
        if (piece->data != piece->room)
            free(piece->data);
        free(piece);
    }
}
