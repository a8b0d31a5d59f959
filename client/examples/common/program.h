/* What each of the example programs needs: its command line, the time, messages, and fields of JSON objects.
 *
 * A service must survive kill -9 at any moment. So it needs no second way to recover: after an error that it cannot
 * handle it calls die(), and its supervisor starts it again. */
#ifndef EXAMPLES_PROGRAM_H
#define EXAMPLES_PROGRAM_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define NAME_SIZE 81 /* of a name with its NUL, see is_name() */
#define ID_SIZE 200  /* of an id that is made of two names and a word */
#define URL_SIZE 512

struct command {
    const char *name;
    void (*start)(void);
    const char *help;
};

struct setting {
    const char *name;
    const char *value; /* the default; NULL: commands that use the setting require it */
    const char *help;
};

/* Reads "COMMAND --name=value ...", starts the command, and runs the loop. Both tables end with a NULL name. A setting
 * can also come from the environment: --key-ms from CAIRN_KEY_MS. Returns the exit status. */
int program_run(char **argv, const struct command *commands, struct setting *settings);
const char *program_command(void);
const char *setting(const char *name);
int64_t setting_number(const char *name);

/* Both write a line to standard error. die() then exits with status 1. */
void say(const char *format, ...) __attribute__((format(printf, 1, 2)));
_Noreturn void die(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Returns @pointer. Dies if it is NULL: there was no memory. */
void *must(void *pointer);

int64_t wall_ms(void);   /* since 1970: for times that other programs read */
int64_t steady_us(void); /* never jumps: for durations */
uint64_t random_bits(void);

bool same(const char *a, const char *b);
/* A name has 1 to 80 letters, digits or "_-.:". It is safe in a URL, in an HTTP header and in HTML. */
bool is_name(const char *text);
/* Return "" and 0 if the field is missing or has another type, or if @object is NULL. */
const char *text_of(const json_t *object, const char *field);
int64_t number_of(const json_t *object, const char *field);

#endif
