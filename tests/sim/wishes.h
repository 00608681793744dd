/* Wishes about the membership (sim -l): wishes.c asks through replica_change and checks the
 * answers, and operator.c draws the wishes of a history. */
#ifndef QFS_TESTS_SIM_WISHES_H
#define QFS_TESTS_SIM_WISHES_H

#include "replica/replica.h"
#include "sim.h"

struct operator_wish {
    struct replica_request req;
    struct member *asker;
    unsigned life; /* of the asker */
    enum replica_change_kind kind;
    uint32_t id;
    int role; /* enum store_member_role that the row is to get; 0: no row changes */
    uint64_t asked_at;
    bool answered;
    int err;
    bool written;  /* the row has changed, and only this wish can be the cause */
    bool was_true; /* at some moment since it was asked */
    struct operator_wish *next;
};

/* The wish is never freed. `role` counts for REPLICA_CHANGE_ROLE only. */
struct operator_wish *wishes_ask(struct member *at, enum replica_change_kind kind, uint32_t id,
                                 int role);
/* Adds a row to the table of members. The new member starts when the row is committed. */
void wishes_add(struct member *at, enum store_member_role role);

void wishes_allow_removal(uint32_t id); /* a member may ask for that by itself */
bool wishes_open_about(uint32_t id);    /* a wish for that member's row has no answer yet */
int wishes_row(uint32_t id);            /* its role in the newest table; 0: it has no row */
bool wishes_removed(const struct member *m);

void wishes_look(struct member *m);          /* after each of its events */
void wishes_table_changed(struct member *m); /* it is the first to apply that change */
/* All wishes and commands are answered, and raft's configuration is what the table says. */
bool wishes_settled(struct member *leader, char *why_not, size_t size);

void operator_start(void);

#endif
