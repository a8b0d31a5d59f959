/* One connection to PostgreSQL, at the setting "postgres". The program dies on every error. */
#ifndef EXAMPLES_POSTGRES_H
#define EXAMPLES_POSTGRES_H

/* Runs @statement with @count parameters. Without parameters it may be several statements. The first call connects. */
void postgres_run(const char *statement, int count, const char *const *values);

#endif
