/* The URLs of the settings etcd and etcd-advertise. */
#ifndef QFS_FS_URL_H
#define QFS_FS_URL_H

enum { URL_HOST_MAX = 255, URL_PATH_MAX = 107 /* what a Unix socket's address has room for */ };

struct url {
    enum { URL_UNIX, URL_HTTP, URL_HTTPS } scheme;
    char host[URL_HOST_MAX + 1];  /* without brackets; of URL_UNIX: the absolute path */
    char port[6];                 /* 2379 if none was given; of URL_UNIX: "" */
    char text[URL_HOST_MAX + 20]; /* as clients want it: http://HOST:PORT, unix://PATH */
};

/* Takes the next URL off a list that has commas or blanks between them. 0, QE_INVAL, or QE_NOENT
 * at its end. */
int url_next(const char **list, struct url *out);

#endif
