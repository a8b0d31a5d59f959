#include "client/examples/common/sql.h"

#include <assert.h>
#include <sqlite3.h>

#include "client/examples/common/program.h"

static sqlite3 *db;
static struct {
    const char *text;
    sqlite3_stmt *statement;
} prepared[32];

static void check(int code, const char *what)
{
    if (code != SQLITE_OK) {
        die("SQLite: %s: %s", what, sqlite3_errmsg(db));
    }
}

void sql_open(const char *path, const char *schema)
{
    int flags = schema != NULL ? SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE : SQLITE_OPEN_READONLY;

    check(sqlite3_open_v2(path, &db, flags, NULL), path);
    check(sqlite3_busy_timeout(db, 30000), path);
    if (schema != NULL) {
        check(sqlite3_exec(db, "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL", NULL, NULL, NULL), path);
        check(sqlite3_exec(db, schema, NULL, NULL, NULL), path);
    }
}

static sqlite3_stmt *prepare(const char *text)
{
    size_t i = 0;

    while (prepared[i].text != NULL && prepared[i].text != text) {
        i++;
        assert(i < COUNT(prepared));
    }
    if (prepared[i].text == NULL) {
        check(sqlite3_prepare_v2(db, text, -1, &prepared[i].statement, NULL), text);
        prepared[i].text = text;
    }
    return prepared[i].statement;
}

static json_t *read_row(sqlite3_stmt *s)
{
    json_t *row = json_object();

    for (int i = 0; i < sqlite3_column_count(s); i++) {
        if (sqlite3_column_type(s, i) == SQLITE_INTEGER) {
            json_object_set_new(row, sqlite3_column_name(s, i), json_integer(sqlite3_column_int64(s, i)));
        } else if (sqlite3_column_type(s, i) == SQLITE_TEXT) {
            json_object_set_new(row, sqlite3_column_name(s, i), json_string((const char *)sqlite3_column_text(s, i)));
        }
    }
    return row;
}

static json_t *query(const char *text, const char *format, va_list arguments)
{
    json_error_t error;
    json_auto_t *values = json_vpack_ex(&error, 0, format != NULL ? format : "[]", arguments);
    json_t *rows = json_array();
    sqlite3_stmt *s = prepare(text);

    if (values == NULL) {
        die("the parameters of %s: %s", text, error.text);
    }
    for (int i = 1; i <= sqlite3_bind_parameter_count(s); i++) {
        json_t *value = json_is_array(values) ? json_array_get(values, (size_t)i - 1)
                                              : json_object_get(values, sqlite3_bind_parameter_name(s, i) + 1);

        check(json_is_integer(value) ? sqlite3_bind_int64(s, i, json_integer_value(value))
                                     : sqlite3_bind_text(s, i, json_string_value(value), -1, SQLITE_TRANSIENT),
              text);
    }
    while (sqlite3_step(s) == SQLITE_ROW) {
        json_array_append_new(rows, read_row(s));
    }
    check(sqlite3_reset(s), text); /* returns the error of the last step */
    return rows;
}

int sql_run(const char *statement, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    json_decref(query(statement, format, arguments));
    va_end(arguments);
    return sqlite3_changes(db);
}

json_t *sql_rows(const char *statement, const char *format, ...)
{
    va_list arguments;
    json_t *rows;

    va_start(arguments, format);
    rows = query(statement, format, arguments);
    va_end(arguments);
    return rows;
}

json_t *sql_row(const char *statement, const char *format, ...)
{
    json_auto_t *rows = NULL;
    va_list arguments;

    va_start(arguments, format);
    rows = query(statement, format, arguments);
    va_end(arguments);
    return json_incref(json_array_get(rows, 0));
}

void sql_begin(void)
{
    sql_run("BEGIN IMMEDIATE", NULL);
}

void sql_commit(void)
{
    sql_run("COMMIT", NULL);
}
