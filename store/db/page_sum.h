/* Checksums of the pages of a database. SQLite has none of its own, but it can leave the last bytes
 * of each page alone. From level 7 on these hold:
 *
 *     8 bytes   XXH3 of the rest of the page, plus a multiple of the page's number; little-endian
 *     8 bytes   two words that cancel the first eight bytes out in the checksum of a WAL frame
 *
 * SQLite sees only zeros there. It computes the checksum of a WAL frame before the page is written.
 * The two words keep that checksum right, so any program with SQLite can still recover the WAL.
 *
 * The WAL does not tell a page's number, so a page has the number 0 there. That number is also
 * accepted in the database, because another program may have copied the page from the WAL. */
#ifndef QFS_STORE_PAGE_SUM_H
#define QFS_STORE_PAGE_SUM_H

#include <stdint.h>

enum {
    STORE_PAGE_SIZE = 4096,
    PAGE_SUM_BYTES = 16,
    PAGE_OF_LOCKS = (1 << 30) / STORE_PAGE_SIZE + 1, /* SQLite never writes this page */
};

/* Whether the database with this first page has checksums. One flipped bit cannot hide them. */
bool page_sum_is_used(const uint8_t first[STORE_PAGE_SIZE]);
void page_sum_put(uint8_t page[STORE_PAGE_SIZE], uint32_t number);
/* Returns whether the checksum is right, and leaves zeros in its place. */
bool page_sum_take(uint8_t page[STORE_PAGE_SIZE], uint32_t number);
/* Gives each page of a file its checksum, if the first page has room for one. 0, QE_DISKFULL or
 * QE_IO. */
int page_sum_put_all(int fd);

#endif
