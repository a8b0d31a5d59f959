#include "proto/schema/json_number.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define BIG_MARK '\xff'
#define SMALL_SIZE 40                /* of the text of an integer or a double */
#define EXPONENT_MAX (INT64_MAX / 4) /* larger exponents count as this one */
#define FACTORS_PER_DIGIT 4          /* a number has fewer factors of 2, or of 5, than this for each of its digits */

/* The number is 0.DIGITS * 10^exponent. The digits neither start nor end with 0, so zero has none. */
struct magnitude {
    int sign;
    bool integer_syntax;
    int64_t exponent;
    size_t n;
};

/* The node of a big number holds BIG_MARK, the magnitude, the digits and the literal. */
#define BIG_DIGITS_AT (1 + sizeof(struct magnitude))

struct number {
    struct magnitude m;
    const char *digits;
    char small[SMALL_SIZE];
};

/* @digits has room for @size bytes. The byte after @literal must not be a digit. */
static void scan(const char *literal, size_t size, struct magnitude *m, char *digits)
{
    bool in_fraction = false;
    size_t i = literal[0] == '-';

    memset(m, 0, sizeof *m);
    for (; i < size && literal[i] != 'e' && literal[i] != 'E'; i++) {
        if (literal[i] == '.') {
            in_fraction = true;
        } else if (m->n > 0 || literal[i] != '0') {
            digits[m->n++] = literal[i];
            m->exponent += !in_fraction;
        } else {
            m->exponent -= in_fraction;
        }
    }
    m->integer_syntax = !in_fraction && i == size;
    if (i < size) {
        int64_t exponent = strtoll(literal + i + 1, NULL, 10);
        m->exponent += MAX(MIN(exponent, EXPONENT_MAX), -EXPONENT_MAX);
    }
    while (m->n > 0 && digits[m->n - 1] == '0') {
        m->n--;
    }
    if (m->n == 0) {
        m->exponent = 0;
    } else {
        m->sign = literal[0] == '-' ? -1 : 1;
    }
}

static void from_text(const char *text, struct number *out)
{
    scan(text, strlen(text), &out->m, out->small);
    out->digits = out->small;
}

static void from_double(double value, struct number *out)
{
    char text[SMALL_SIZE];

    for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text, sizeof text, "%.*e", digits - 1, value);
        if (strtod(text, NULL) == value) {
            break;
        }
    }
    from_text(text, out);
}

static bool is_big(const json_t *json)
{
    return json_string_length(json) > BIG_DIGITS_AT && json_string_value(json)[0] == BIG_MARK;
}

static void from_json(const json_t *json, struct number *out)
{
    char text[SMALL_SIZE];

    if (is_big(json)) {
        memcpy(&out->m, json_string_value(json) + 1, sizeof out->m);
        out->digits = json_string_value(json) + BIG_DIGITS_AT;
    } else if (json_is_real(json)) {
        from_double(json_real_value(json), out);
    } else {
        snprintf(text, sizeof text, "%" JSON_INTEGER_FORMAT, json_integer_value(json));
        from_text(text, out);
    }
}

static int compare(const struct number *a, const struct number *b)
{
    if (a->m.sign != b->m.sign) {
        return a->m.sign - b->m.sign;
    }
    if (a->m.exponent != b->m.exponent) {
        return a->m.exponent < b->m.exponent ? -a->m.sign : a->m.sign;
    }
    int order = memcmp(a->digits, b->digits, MIN(a->m.n, b->m.n));
    if (order == 0) {
        order = (a->m.n > b->m.n) - (a->m.n < b->m.n);
    }
    return a->m.sign * ((order > 0) - (order < 0));
}

bool json_number_needs_big(const char *literal, size_t size)
{
    char text[SMALL_SIZE];
    struct number written;
    struct number rounded;

    if (size >= sizeof text) {
        return true;
    }
    memcpy(text, literal, size);
    text[size] = '\0';
    from_text(text, &written);
    if (written.m.integer_syntax) {
        errno = 0;
        (void)strtoll(text, NULL, 10);
        return errno == ERANGE;
    }
    if (written.m.n <= DBL_DIG && written.m.exponent > DBL_MIN_10_EXP && written.m.exponent <= DBL_MAX_10_EXP) {
        return false;
    }
    double value = strtod(text, NULL);
    if (!isnormal(value)) {
        return true;
    }
    from_double(value, &rounded);
    return compare(&written, &rounded) != 0;
}

json_t *json_big_new(const char *literal, size_t size)
{
    char *bytes = calloc(BIG_DIGITS_AT + 2 * size + 1, 1);
    struct magnitude m;

    if (bytes == NULL) {
        return NULL;
    }
    char *digits = bytes + BIG_DIGITS_AT;
    memcpy(digits + size, literal, size);
    scan(digits + size, size, &m, digits);
    memmove(digits + m.n, digits + size, size);
    bytes[0] = BIG_MARK;
    memcpy(bytes + 1, &m, sizeof m);
    json_t *big = json_stringn_nocheck(bytes, BIG_DIGITS_AT + m.n + size);
    free(bytes);
    return big;
}

const char *json_big_literal(const json_t *json)
{
    struct number big;

    if (!is_big(json)) {
        return NULL;
    }
    from_json(json, &big);
    return big.digits + big.m.n;
}

bool json_exact_is_number(const json_t *json)
{
    return json_is_number(json) || is_big(json);
}

const char *json_exact_string(const json_t *json)
{
    return is_big(json) ? NULL : json_string_value(json);
}

double json_number_nearest(const json_t *json)
{
    return is_big(json) ? strtod(json_big_literal(json), NULL) : json_number_value(json);
}

bool json_number_is_written_as_integer(const json_t *json)
{
    struct number big;

    if (!is_big(json)) {
        return json_is_integer(json);
    }
    from_json(json, &big);
    return big.m.integer_syntax;
}

bool json_number_is_positive(const json_t *json)
{
    struct number x;

    from_json(json, &x);
    return x.m.sign > 0;
}

/* The power of ten of the last digit. */
static int64_t last_place(const struct number *x)
{
    return x->m.exponent - (int64_t)x->m.n;
}

bool json_number_is_whole(const json_t *number)
{
    struct number x;

    from_json(number, &x);
    return last_place(&x) >= 0;
}

int json_number_compare(const json_t *a, const json_t *b)
{
    struct number x;
    struct number y;

    if (json_is_integer(a) && json_is_integer(b)) {
        return (json_integer_value(a) > json_integer_value(b)) - (json_integer_value(a) < json_integer_value(b));
    }
    if (!is_big(a) && !is_big(b) && json_number_value(a) != json_number_value(b)) {
        return json_number_value(a) < json_number_value(b) ? -1 : 1; /* rounding keeps the order */
    }
    from_json(a, &x);
    from_json(b, &y);
    return compare(&x, &y);
}

void json_number_print_canonical(const json_t *number, FILE *out)
{
    struct number x;

    from_json(number, &x);
    fprintf(out, "%s0.%.*s0e%lld", x.m.sign < 0 ? "-" : "", (int)x.m.n, x.digits, (long long)x.m.exponent);
}

/* How many zeros follow the digits of @x when both numbers are scaled so that @divisor ends at its last digit. Zeros
 * beyond those that supply all of the divisor's factors of 2 and 5 do not change the result, and are left out. */
static size_t trailing_zeros(const struct number *x, const struct number *divisor)
{
    int64_t zeros = MAX(last_place(x) - last_place(divisor), 0);

    return MIN((size_t)zeros, FACTORS_PER_DIGIT * divisor->m.n);
}

size_t json_number_division_cost(const json_t *number, const json_t *divisor)
{
    struct number x;
    struct number y;

    from_json(number, &x);
    from_json(divisor, &y);
    return compare(&x, &y) == 0 ? x.m.n : (x.m.n + trailing_zeros(&x, &y)) * y.m.n;
}

/* @rest has one more digit than @divisor. */
static void reduce(char *rest, const struct number *divisor)
{
    while (rest[0] != '0' || memcmp(rest + 1, divisor->digits, divisor->m.n) >= 0) {
        int borrow = 0;
        for (size_t i = divisor->m.n; i > 0; i--) {
            int digit = rest[i] - divisor->digits[i - 1] - borrow;
            borrow = digit < 0;
            rest[i] = (char)('0' + digit + 10 * borrow);
        }
        rest[0] = (char)(rest[0] - borrow);
    }
}

bool json_number_is_multiple(const json_t *number, const json_t *divisor)
{
    struct number x;
    struct number y;

    from_json(number, &x);
    from_json(divisor, &y);
    if (x.m.n == 0 || compare(&x, &y) == 0) {
        return true;
    }
    char *rest = last_place(&x) >= last_place(&y) ? calloc(y.m.n + 2, 1) : NULL;
    if (rest == NULL) {
        return false;
    }
    memset(rest, '0', y.m.n + 1);
    for (size_t i = 0, end = x.m.n + trailing_zeros(&x, &y); i < end; i++) {
        memmove(rest, rest + 1, y.m.n);
        rest[y.m.n] = (char)(i < x.m.n ? x.digits[i] : '0');
        reduce(rest, &y);
    }
    bool divides = strspn(rest, "0") == y.m.n + 1;
    free(rest);
    return divides;
}
