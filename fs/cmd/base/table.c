#include "fs/cmd/base/table.h"

#include <assert.h>
#include <string.h>

#include "fs/cmd/base/show.h"
#include "fs/cmd/base/terminal.h"

enum { LAST_COLUMN_MIN = 24 }; /* a narrower one is not folded in its place */

static size_t count_columns(const struct table *t)
{
    size_t n = 0;

    while (n < TABLE_COLUMNS_MAX && t->columns[n].title)
        n++;
    return n;
}

static size_t width_of(const char *cell)
{
    assert(cell);
    return terminal_columns_of(cell, strlen(cell));
}

void table_add(struct table *t, struct table_row row)
{
    for (size_t i = 0; i < count_columns(t); i++) {
        assert(row.cells[i]);
        row.cells[i] = client_keep(t->c, show_escaped(row.cells[i]));
    }
    client_memory(buf_append(&t->rows, &row, sizeof row) ? NULL : t);
}

static void print_row(const struct table *t, const struct table_row *row, const size_t *widths)
{
    const size_t last = count_columns(t) - 1;
    struct buf line = {0};
    size_t column;

    buf_printf(&line, "%*s", t->indent, "");
    for (size_t i = 0; i < last; i++) {
        const size_t width = width_of(row->cells[i]);

        buf_printf(&line, "%s%*s ", row->cells[i], width < widths[i] ? (int)(widths[i] - width) : 0,
                   "");
    }
    column = width_of(buf_cstr(&line));
    if (column + LAST_COLUMN_MIN <= t->c->columns)
        terminal_fold(&line, row->cells[last], column, t->c->columns);
    else
        buf_printf(&line, "%s", row->cells[last]);
    buf_printf(&line, "\n");
    if (row->note)
        buf_printf(&line, "%*s  ! %s\n", t->indent, "", row->note);
    terminal_write(stdout, buf_cstr(&line), t->c->columns);
    buf_fini(&line);
}

void table_print(struct table *t)
{
    const struct table_row *rows = (const void *)t->rows.data;
    const size_t n_rows = t->rows.len / sizeof *rows;
    size_t widths[TABLE_COLUMNS_MAX] = {0};
    struct table_row titles = {0};

    for (size_t i = 0; i < count_columns(t); i++) {
        size_t widest = width_of(t->columns[i].title);

        for (size_t k = 0; k < n_rows; k++)
            if (width_of(rows[k].cells[i]) > widest)
                widest = width_of(rows[k].cells[i]);
        widths[i] = t->columns[i].width && !t->c->columns ? t->columns[i].width : widest + 1;
        titles.cells[i] = t->columns[i].title;
    }
    print_row(t, &titles, widths);
    for (size_t k = 0; k < n_rows; k++)
        print_row(t, &rows[k], widths);
    buf_fini(&t->rows);
}
