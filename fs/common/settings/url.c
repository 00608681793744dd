#include "fs/common/settings/url.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "store/store.h"

#define SEPARATORS ", \t"

static int take_path(const char *path, struct url *out)
{
    if (!strncmp(path, "//", 2))
        path += 2;
    if (*path != '/' || strlen(path) > URL_PATH_MAX)
        return QE_INVAL;
    out->scheme = URL_UNIX;
    strcpy(out->host, path);
    snprintf(out->text, sizeof out->text, "unix://%s", out->host);
    return 0;
}

static int take_address(char *text, struct url *out)
{
    char address[URL_HOST_MAX + 1], *colon;
    const size_t len = strlen(text);
    const bool brackets = *text == '[';

    if (len && text[len - 1] == '/')
        text[len - 1] = 0;
    if (snprintf(address, sizeof address, store_address_ok(text) ? "%s" : "%s:2379", text) >
            URL_HOST_MAX ||
        strpbrk(address, "/@?#") || !store_address_ok(address))
        return QE_INVAL;
    snprintf(out->text, sizeof out->text, "%s://%s", out->scheme == URL_HTTP ? "http" : "https",
             address);
    colon = strrchr(address, ':');
    snprintf(out->port, sizeof out->port, "%u", (uint16_t)strtoul(colon + 1, NULL, 10));
    colon[-brackets] = 0;
    strcpy(out->host, address + brackets);
    return 0;
}

int url_next(const char **list, struct url *out)
{
    const char *begin = *list + strspn(*list, SEPARATORS);
    const size_t len = strcspn(begin, SEPARATORS);
    char text[sizeof out->text] = "";

    *list = begin + len;
    *out = (struct url){0};
    if (!len)
        return QE_NOENT;
    if (len >= sizeof text)
        return QE_INVAL;
    memcpy(text, begin, len);
    if (!strncasecmp(text, "unix:", 5))
        return take_path(text + 5, out);
    out->scheme = strncasecmp(text, "https://", 8) ? URL_HTTP : URL_HTTPS;
    if (out->scheme == URL_HTTP && strncasecmp(text, "http://", 7))
        return QE_INVAL;
    return take_address(strchr(text, '/') + 2, out);
}
