/* Output. Names and contents are anybody's bytes: none of them may act on a terminal, begin a
 * line, or make JSON invalid. */
#ifndef QFS_FS_CMD_BASE_SHOW_H
#define QFS_FS_CMD_BASE_SHOW_H

#include <stdint.h>
#include <stdio.h>

#define SHOW_BASE64_TOKEN "cWZwM" /* how an access token begins in base64 */

struct json_object;

enum { SHOW_TIME_SIZE = 64 };

/* Prints prefix, name and suffix as one word. If the name has a blank or an odd character, the word
 * stands in double quotes, with the escapes of C. git and patch(1) use the same form. */
void show_name(const char *prefix, const char *name, const char *suffix);
/* The same for any bytes. No bytes are shown as two quotes. */
void show_word(const char *bytes, size_t len);
/* The name as it can be pasted into any POSIX shell, without control characters. The caller
 * frees it. */
char *show_for_shell(const char *name);
/* Prints a line of a content, with escapes for what a terminal would obey. */
void show_line(const char *line, size_t len);
/* The text as one line, with the same escapes. The caller frees it. */
char *show_escaped(const char *text);
/* The same with each backslash doubled, so that no two texts give the same line. */
char *show_reversibly(const char *text);
/* Shortens each token in the text to its prefix. */
void show_hide_secrets(char *text);
/* Whether the text has a token or a key in it. As the name of a file, others could read it. */
bool show_has_secret(const char *text);
/* Prints "quorumfs: " and the sentence to stderr, as one line unless a terminal is too narrow for
 * it. Of a token in the sentence, it prints only the prefix. */
void show_error(const char *sentence);
/* The local time as `date -Is` writes it. Returns `out`. */
const char *show_time(int64_t ns, char out[SHOW_TIME_SIZE]);
/* The same with nine digits of the second. */
const char *show_exact_time(int64_t ns, char out[SHOW_TIME_SIZE]);

/* These end the program if memory runs out. */
struct json_object *show_json_object(void);
struct json_object *show_json_array(void);
void show_json_set(struct json_object *object, const char *key, struct json_object *value);
void show_json_append(struct json_object *array, struct json_object *value);
void show_json_number(struct json_object *object, const char *key, int64_t number);
/* A byte that is not UTF-8 becomes U+FFFD. Then KEY_hex has all bytes in hexadecimal. */
void show_json_text(struct json_object *object, const char *key, const char *text);
/* Prints the object as one line, and frees it. */
void show_json(struct json_object *object);

#endif
