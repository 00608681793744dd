/* A table of text. For a pipe its columns have the widths that scripts know. On a terminal they are
 * as narrow as their contents allow, and what still does not fit goes on below. */
#ifndef QFS_FS_CMD_BASE_TABLE_H
#define QFS_FS_CMD_BASE_TABLE_H

#include "fs/cmd/base/client.h"

enum { TABLE_COLUMNS_MAX = 8 };

struct table {
    struct client *c;
    int indent;
    struct table_column {
        const char *title; /* NULL: there are no more columns */
        size_t width;      /* for a pipe; 0: as on a terminal */
    } columns[TABLE_COLUMNS_MAX];
    struct buf rows; /* of struct table_row */
};

struct table_row {
    const char *cells[TABLE_COLUMNS_MAX];
    const char *note; /* a line below the row; borrowed until table_print; may be NULL */
};

/* The cells are copied, and escaped. */
void table_add(struct table *t, struct table_row row);
/* Prints the titles and the rows, and frees the rows. */
void table_print(struct table *t);

#endif
