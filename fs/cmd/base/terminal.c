#include "fs/cmd/base/terminal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { COLUMNS_USUAL = 80, COLUMNS_MIN = 40, HANGING_INDENT = 4 };

size_t terminal_width(int fd)
{
    struct winsize size = {0};

    if (!isatty(fd))
        return 0;
    if (ioctl(fd, TIOCGWINSZ, &size) || size.ws_col == 0)
        return COLUMNS_USUAL;
    return size.ws_col < COLUMNS_MIN ? COLUMNS_MIN : size.ws_col;
}

void terminal_detect(struct client *c)
{
    const char *type = getenv("TERM"), *no_colour = getenv("NO_COLOR");

    c->columns = c->option[CLIENT_JSON] ? 0 : terminal_width(STDOUT_FILENO);
    c->has_colour = c->columns && type && strcmp(type, "dumb") != 0 && !(no_colour && *no_colour);
}

bool terminal_can_ask(void)
{
    return isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) && tcgetpgrp(STDIN_FILENO) == getpgrp();
}

int terminal_confirm(struct client *c)
{
    char answer[16] = "";

    printf("Go on? [y/N] ");
    fflush(stdout);
    if (fgets(answer, sizeof answer, stdin) && (*answer == 'y' || *answer == 'Y'))
        return 0;
    return client_fail(c, "nothing was changed");
}

void terminal_set_colour(const struct client *c, enum terminal_colour colour)
{
    if (c->has_colour)
        printf("\033[%dm", (int)colour);
}

size_t terminal_columns_of(const char *text, size_t len)
{
    size_t columns = 0;

    for (size_t i = 0; i < len; i++)
        columns += ((unsigned char)text[i] & 0xC0) != 0x80;
    return columns;
}

/* The columns of a word. A command to type counts as one word if it fits a line, so that it can be
 * copied. */
static size_t unbroken_columns(const char *word, size_t line_columns)
{
    const size_t command = terminal_columns_of(word, strcspn(word, ",;(\n"));

    if (!strncmp(word, "quorumfs ", strlen("quorumfs ")) && command < line_columns)
        return command + 1;
    return terminal_columns_of(word, strcspn(word, " \n"));
}

/* Appends one line, without its newline, and returns where that is. */
static const char *fold_line(struct buf *out, const char *text, size_t column, size_t indent,
                             size_t width)
{
    for (bool is_first = true; *text && *text != '\n'; is_first = false) {
        const size_t gap = strspn(text, " "), len = strcspn(text + gap, " \n");
        const size_t word = terminal_columns_of(text + gap, len);

        if (is_first || column + gap + unbroken_columns(text + gap, width - indent) <= width) {
            buf_printf(out, "%.*s", (int)(gap + len), text);
            column += gap + word;
        } else if (len > 0) {
            buf_printf(out, "\n%*s%.*s", (int)indent, "", (int)len, text + gap);
            column = indent + word;
        }
        text += gap + len;
    }
    return text;
}

void terminal_fold(struct buf *out, const char *text, size_t indent, size_t width)
{
    while (*(text = fold_line(out, text, indent, indent, width))) {
        text++;
        buf_printf(out, "\n%*s", *text ? (int)indent : 0, "");
    }
}

void terminal_write(FILE *to, const char *lines, size_t width)
{
    struct buf out = {0};

    while (width && *lines) {
        const size_t indent = strspn(lines, " ") + HANGING_INDENT;

        lines = fold_line(&out, lines, 0, indent < width ? indent : 0, width);
        if (*lines)
            buf_printf(&out, "%c", *lines++);
    }
    fputs(width ? buf_cstr(&out) : lines, to);
    buf_fini(&out);
}
