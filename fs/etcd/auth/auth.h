/* The service Auth. */
#ifndef QFS_FS_ETCD_AUTH_H
#define QFS_FS_ETCD_AUTH_H

#include "fs/etcd/who/who_parts.h"

/* Logins, what shows users and roles, and what changes them. */
extern const struct rpc_method login_methods[], show_methods[], manage_methods[];

/* A row of a table of methods, up to its flags. */
#define AUTH_METHOD(name, json_path, type) \
    "/etcdserverpb.Auth/" name, {json_path}, &etcdserverpb__##type##_request__descriptor, \
        &etcdserverpb__##type##_response__descriptor

/* ---- show.c ---- */

/* `out` borrows from a grant that allows something. */
void show_permission(const struct grant *grant, Etcdserverpb__Permission *out);
/* The revision of the newest of the three files. */
uint64_t show_revision(const struct rules *rules);

/* ---- logins.c ---- */

/* Answers /quorumfs.Move/Logins. 0, or an error for rpc_fail. */
int logins_reply(struct rpc_call *call, const struct rules *rules);

/* ---- edit.c ---- */

struct edit {         /* what a call makes of the files */
    const char *hash; /* in: of its password; "": none */
    bool changes[RULES_N];
    bool removes[RULES_N];
    struct buf texts[RULES_N];
};
/* 0, or an error for rpc_fail. edit_fini is due in each case. */
int edit_make(const struct rules *rules, const ProtobufCMessage *request, struct edit *edit);
void edit_fini(struct edit *edit);

#endif
