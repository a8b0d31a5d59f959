#include "client/examples/common/postgres.h"

#include <libpq-fe.h>

#include "client/examples/common/program.h"

void postgres_run(const char *statement, int count, const char *const *values)
{
    static PGconn *db;
    PGresult *result;

    db = db != NULL ? db : must(PQconnectdb(setting("postgres")));
    if (PQstatus(db) != CONNECTION_OK) {
        die("connect to PostgreSQL: %s", PQerrorMessage(db));
    }
    result = count == 0 ? PQexec(db, statement) : PQexecParams(db, statement, count, NULL, values, NULL, NULL, 0);
    if (PQresultStatus(result) != PGRES_COMMAND_OK && PQresultStatus(result) != PGRES_TUPLES_OK) {
        die("PostgreSQL: %.60s: %s", statement, PQerrorMessage(db));
    }
    PQclear(result);
}
