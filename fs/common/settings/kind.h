/* What a machine is invited as, in words: "member", "reader", or "reader" with ",leaf" and
 * ",read-only" or ",confined" behind it. The numbers are those of enum store_invite_kind. */
#ifndef QFS_FS_KIND_H
#define QFS_FS_KIND_H

const char *kind_text(unsigned kind);
/* False: the text names no kind. */
bool kind_parse(const char *text, unsigned *kind);
/* The most machines that one invitation of that kind lets in. */
unsigned kind_max_uses(unsigned kind);

#endif
