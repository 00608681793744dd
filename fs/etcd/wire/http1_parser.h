/* What differs between llhttp and its predecessor http-parser. Both have the same callbacks, and
 * the same fields in a parser. */
#ifndef QFS_FS_ETCD_HTTP1_PARSER_H
#define QFS_FS_ETCD_HTTP1_PARSER_H

#include <stdbool.h>
#include <stddef.h>

#ifdef QFS_LLHTTP
#include <llhttp.h>

typedef llhttp_t http1_parser;
typedef llhttp_settings_t http1_parser_settings;

static inline void http1_parser_init(http1_parser *p, const http1_parser_settings *settings)
{
    llhttp_init(p, HTTP_REQUEST, settings);
}

/* If the parser pauses, this returns how many bytes it has taken. */
static inline size_t http1_parser_feed(http1_parser *p, const http1_parser_settings *settings,
                                       const char *data, size_t len)
{
    (void)settings;
    return llhttp_execute(p, data, len) == HPE_PAUSED ? (size_t)(llhttp_get_error_pos(p) - data)
                                                      : len;
}

/* The callback must return the result. */
static inline int http1_parser_pause(http1_parser *p)
{
    (void)p;
    return HPE_PAUSED;
}

static inline void http1_parser_resume(http1_parser *p)
{
    llhttp_resume(p);
}

static inline bool http1_parser_keeps_alive(const http1_parser *p)
{
    return llhttp_should_keep_alive(p);
}

/* What is wrong with the input of a parser that is not paused, or NULL. */
static inline const char *http1_parser_fault(const http1_parser *p)
{
    return llhttp_get_errno(p) == HPE_OK ? NULL : llhttp_get_error_reason(p);
}

#else
#include <http_parser.h>

typedef http_parser http1_parser;
typedef http_parser_settings http1_parser_settings;

static inline void http1_parser_init(http1_parser *p, const http1_parser_settings *settings)
{
    (void)settings;
    http_parser_init(p, HTTP_REQUEST);
}

static inline size_t http1_parser_feed(http1_parser *p, const http1_parser_settings *settings,
                                       const char *data, size_t len)
{
    return http_parser_execute(p, settings, data, len);
}

static inline int http1_parser_pause(http1_parser *p)
{
    http_parser_pause(p, 1);
    return 0;
}

static inline void http1_parser_resume(http1_parser *p)
{
    http_parser_pause(p, 0);
}

static inline bool http1_parser_keeps_alive(const http1_parser *p)
{
    return http_should_keep_alive(p);
}

static inline const char *http1_parser_fault(const http1_parser *p)
{
    return HTTP_PARSER_ERRNO(p) == HPE_OK ? NULL : http_errno_description(HTTP_PARSER_ERRNO(p));
}

#endif
#endif
