/* Named points at which a test can make the program fail.
 *
 * QUORUMFS_FAILPOINTS="store.commit=crash@5,store.apply=stall:2000": a list of
 * NAME=ACTION[@HIT]; ACTION is crash (SIGKILL to oneself), error (the call returns true), half
 * (it returns true at every second hit, by chance), jitter:US (a random pause of up to so many microseconds),
 * while:FILE (it returns true as long as that file is there), stall:MS, or hold:FILE (it stands
 * still as long as that file is there). With @HIT it acts at that hit only (1 is the first),
 * else at every hit. Compiled in when QFS_FAILPOINTS is defined (all presets but release);
 * otherwise FAILPOINT is false and costs nothing. */
#ifndef QFS_BASE_FAILPOINT_H
#define QFS_BASE_FAILPOINT_H

#include <stdint.h>

#ifdef QFS_FAILPOINTS
bool failpoint_hit(const char *name); /* any thread */
#define FAILPOINT(name) failpoint_hit(name)
/* The positive number that a test has put into that variable of the environment, else `usual`. */
int64_t failpoint_number(const char *variable, int64_t usual);
#define TEST_NUMBER(variable, usual) failpoint_number(variable, usual)
#else
#define FAILPOINT(name) false
#define TEST_NUMBER(variable, usual) ((int64_t)(usual))
#endif

#endif
