/* Splits a write to a control file into its lines. */
#include <stdlib.h>
#include <string.h>

#include "fs/service/control/files.h"

enum { WRITE_BYTES_MAX = 64 * 1024 };

int control__take_lines(const struct service *sv, const struct control_lines *to, const char *data,
                        size_t size, struct control_command *cmd, struct buf *why)
{
    char *text, *rest, *line;
    int err = 0;

    if (size > WRITE_BYTES_MAX || memchr(data, 0, size))
        return QE_INVAL;
    text = strndup(data, size);
    if (!text)
        return QE_NOMEM;
    if (size && text[size - 1] == '\n')
        text[size - 1] = 0;
    rest = text;
    while (!err && (line = strsep(&rest, "\n"))) {
        size_t len = strlen(line);

        if (len && line[len - 1] == '\r') /* Windows ends lines with "\r\n" */
            line[len - 1] = 0;
        err = to->line(sv, to->data, line, cmd, why);
    }
    free(text);
    return err;
}
