#include "store/db/page_sum.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>
#include <xxhash.h>

#include "store/base/err.h"
#include "store/base/le.h"

enum {
    BODY_BYTES = STORE_PAGE_SIZE - PAGE_SUM_BYTES,
    HEADER_RESERVED = 20, /* SQLite's header says here how many bytes of a page it leaves alone */
    PAGES_AT_ONCE = 16,
};
static const uint64_t NUMBER_FACTOR = UINT64_C(0x9E3779B97F4A7C15);

static bool holds(const uint8_t *page, uint32_t number)
{
    const uint64_t rest = le64_get(page + BODY_BYTES) - XXH3_64bits(page, BODY_BYTES);

    return rest == 0 || rest == number * NUMBER_FACTOR;
}

bool page_sum_is_used(const uint8_t first[STORE_PAGE_SIZE])
{
    uint8_t mended[STORE_PAGE_SIZE];

    memcpy(mended, first, sizeof mended);
    mended[HEADER_RESERVED] = PAGE_SUM_BYTES;
    return first[HEADER_RESERVED] != 0 || holds(mended, 1);
}

/* A WAL frame's checksum goes over pairs of words x and y, in this machine's byte order:
 * s += x + t; t += y + s. */
void page_sum_put(uint8_t page[STORE_PAGE_SIZE], uint32_t number)
{
    uint32_t words[4];

    le64_put(page + BODY_BYTES, XXH3_64bits(page, BODY_BYTES) + number * NUMBER_FACTOR);
    memcpy(words, page + BODY_BYTES, 2 * sizeof *words);
    words[2] = 0 - (2 * words[0] + words[1]);
    words[3] = 0 - (words[0] + words[1]);
    memcpy(page + BODY_BYTES, words, sizeof words);
}

bool page_sum_take(uint8_t page[STORE_PAGE_SIZE], uint32_t number)
{
    const bool is_right = holds(page, number);

    memset(page + BODY_BYTES, 0, PAGE_SUM_BYTES);
    return is_right;
}

int page_sum_put_all(int fd)
{
    uint8_t pages[PAGES_AT_ONCE][STORE_PAGE_SIZE];

    for (uint32_t done = 0;; done += PAGES_AT_ONCE) {
        const off_t at = (off_t)done * STORE_PAGE_SIZE;
        const ssize_t len = pread(fd, pages, sizeof pages, at);
        ssize_t written;

        if (len < 0 || len % STORE_PAGE_SIZE)
            return QE_IO;
        if (len == 0 || (done == 0 && pages[0][HEADER_RESERVED] != PAGE_SUM_BYTES))
            return 0;
        for (uint32_t i = 0; i < len / STORE_PAGE_SIZE; i++)
            page_sum_put(pages[i], done + i + 1);
        written = pwrite(fd, pages, (size_t)len, at);
        if (written != len)
            return written >= 0 || errno == ENOSPC || errno == EDQUOT ? QE_DISKFULL : QE_IO;
    }
}
