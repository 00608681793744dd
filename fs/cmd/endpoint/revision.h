/* Revisions as people name them. A function that can fail returns 0 or an exit status. */
#ifndef QFS_FS_CMD_ENDPOINT_REVISION_H
#define QFS_FS_CMD_ENDPOINT_REVISION_H

#include "fs/cmd/endpoint/compare.h"

#define REVISION_DEEP UINT32_MAX

/* Both are as in a List of request.proto, which explains them. */
enum revision_detail { REVISION_NAMES, REVISION_HASHES, REVISION_CONTENTS };
enum revision_purpose {
    REVISION_TO_SHOW,
    REVISION_TO_COMPARE,
    REVISION_TO_CHANGE,
    REVISION_TO_HURRY
};

struct revision_query {
    int64_t rev; /* 0: the newest one, whose number it then gets */
    const struct revision_scope {
        const char *path;
        uint32_t depth;
    } * scopes;
    size_t n_scopes;
    enum revision_detail detail;
    enum revision_purpose purpose;
    int64_t max_value; /* gets that setting, unless the purpose is to show */
};

/* The newest revision of the cluster. It needs a majority. */
int revision_head(struct client *c, int64_t *out);
/* Finds the revision that a number, head-N or a time means. `from_begin`: what lies before the
 * first revision means that one. */
int revision_find(struct client *c, const char *text, bool from_begin, int64_t *out);
/* The revision that was the newest at that time; 0: the member cannot tell. */
int64_t revision_at_time(struct client *c, int64_t ns);
/* The same for so long ago, but 0 unless all paths have their history from there on. */
int64_t revision_before_now(struct client *c, int64_t ns);
/* Whether a word has the form of a revision. The cluster is not asked. */
bool revision_is_spelled(struct client *c, const char *word);
/* Whether the history no longer has the revision that a word means. */
bool revision_is_gone(struct client *c, const char *word);
/* Opens a revision as a side whose top is the root. It may have only the scopes of the query. */
int revision_open_some(struct client *c, struct revision_query *query, struct side *out);
/* The same for a comparison of one path, with so many levels below it. */
int revision_open(struct client *c, int64_t rev, const char *path, uint32_t depth,
                  struct side *out);
/* Opens as many of `n` sides as one request can. The others keep a `listing` of NULL. */
void revision_open_many(struct client *c, struct revision_query *queries, size_t n,
                        struct side *out);
/* Fails if a directory above the path is a symbolic link in that open revision. */
int revision_refuse_links(struct client *c, struct side *tree, const char *path);
/* For a path of which the log has nothing to show: fails unless it exists at that revision. It
 * may be mistyped, and "no changes" would mislead. */
int revision_knows_path(struct client *c, const char *path, int64_t rev);

#endif
