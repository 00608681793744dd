/* Damage in the database of a running store. It is a part of store.h. */
#ifndef QFS_STORE_DAMAGE_H
#define QFS_STORE_DAMAGE_H

struct store;

/* What has been found in the database that is open now. Any thread. */
enum store_damage {
    STORE_SOUND,
    STORE_DAMAGED,    /* something is not what was written: reading that is CORRUPT */
    STORE_UNREADABLE, /* reading anything is CORRUPT */
};
enum store_damage store_damage(const struct store *s);
enum { STORE_DAMAGE_SIZE = 120 };
void store_damage_text(struct store *s, char out[STORE_DAMAGE_SIZE]); /* the first finding */
void store_note_damage(struct store *s, enum store_damage damage, const char *what);

/* Reads the whole database once, on any thread. `go_on` is asked often. With `may_pause` about
 * STORE_SCRUB_STEP_BYTES were read since the last such call, and it may take its time. QE_CORRUPT:
 * store_damage tells. QE_AGAIN: another database has taken the place. QE_SHUTDOWN. */
enum { STORE_SCRUB_STEP_BYTES = 256 << 10 };
typedef bool (*store_scrub_cb)(void *data, bool may_pause);
int store_scrub(struct store *s, store_scrub_cb go_on, void *data);

#endif
