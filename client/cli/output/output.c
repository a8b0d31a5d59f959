#include "client/cli/output/output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/base/stop.h"
#include "client/cli/output/wrap.h"

#define FILE_PIECE_BYTES (1u << 20)
#define STOP_PIECE_MS 200 /* after a signal: how long the reader has to take the rest of a piece */

/* The first error of standard output; 0: none. */
static int output_error;
static bool output_wraps;

static void write_all(const char *bytes, size_t size)
{
    size_t done = 0;

    cli_limit(0); /* the cluster has answered; a slow reader may take its time */
    while (output_error == 0 && done < size) {
        ssize_t n = write(STDOUT_FILENO, bytes + done, size - done);

        if (n >= 0) {
            done += (size_t)n;
        } else if (errno == EAGAIN) {
            (void)poll(&(struct pollfd){.fd = STDOUT_FILENO, .events = POLLOUT}, 1, -1);
        } else if (errno != EINTR) {
            output_error = errno;
        }
    }
}

/* A terminal's stdout is line buffered, so @bytes begin with a line. False: out of memory, and nothing was written. */
static bool write_wrapped(const char *bytes, size_t size, size_t columns)
{
    char *lines = strndup(bytes, size);
    char *text = NULL;
    FILE *out = lines != NULL ? open_memstream(&text, &size) : NULL;

    for (char *rest = lines; out != NULL && rest != NULL;) {
        wrap_line(out, strsep(&rest, "\n"), columns);
        (void)fputs(rest != NULL ? "\n" : "", out);
    }
    bool ok = out != NULL && fclose(out) == 0;
    if (ok) {
        write_all(text, size);
    }
    free(text);
    free(lines);
    return ok;
}

/* Writes the buffer of stdout. Returning 0 means an error. */
static ssize_t output_write(void *cookie, const char *bytes, size_t size)
{
    size_t columns = output_wraps ? screen_columns() : 0;

    (void)cookie;
    if (columns == 0 || !write_wrapped(bytes, size, columns)) {
        write_all(bytes, size);
    }
    return output_error == 0 ? (ssize_t)size : 0;
}

void output_wrap(const struct cli *cli)
{
    output_wraps = !cli->json;
}

void output_wrap_end(void)
{
    output_wraps = false;
}

size_t output_piece_max(void)
{
    struct stat st;
    bool file =
        fstat(STDOUT_FILENO, &st) == 0 && (S_ISREG(st.st_mode) || (S_ISCHR(st.st_mode) && isatty(STDOUT_FILENO) == 0));

    return file ? FILE_PIECE_BYTES : PIPE_BUF;
}

/* Until standard output takes something. False: a signal came. */
static bool output_wait(const struct cli *cli, bool begun)
{
    struct pollfd fds[2] = {{.fd = STDOUT_FILENO, .events = POLLOUT}, {.fd = cli->stop_fd, .events = POLLIN}};

    if (!begun) {
        while (poll(fds, 2, -1) < 0 && errno == EINTR) {
        }
        return fds[1].revents == 0;
    }
    while (poll(fds, 1, STOP_PIECE_MS) <= 0) {
        if (cli->stop_signal != 0) {
            return false;
        }
    }
    return true;
}

bool output_piece(struct cli *cli, const char *bytes, size_t size)
{
    size_t max = output_piece_max();
    size_t done = 0;

    cli_limit(0); /* the cluster has answered; a slow reader may take its time */
    while (output_error == 0 && done < size) {
        ssize_t n;

        if (!output_wait(cli, done > 0)) {
            return false;
        }
        n = write(STDOUT_FILENO, bytes + done, size - done < max ? size - done : max);
        if (n >= 0) {
            done += (size_t)n;
        } else if (errno != EINTR && errno != EAGAIN) {
            output_error = errno;
        }
    }
    return output_error == 0;
}

void output_init(void)
{
    /* The access mode is wrong on purpose: using a descriptor that the caller closed must stay an error. */
    static const int modes[] = {O_WRONLY, O_RDONLY, O_WRONLY};
    FILE *out;

    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)!open("/dev/null", modes[fd]); /* open returns the lowest free number, which is this one */
        }
    }
    out = fopencookie(NULL, "w", (cookie_io_functions_t){.write = output_write});
    if (out != NULL) {
        stdout = out;
        setvbuf(stdout, NULL, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF, BUFSIZ);
    }
}

bool output_reader_left(void)
{
    struct pollfd fd = {.fd = STDOUT_FILENO};

    return poll(&fd, 1, 0) == 1 && (fd.revents & (POLLERR | POLLHUP)) != 0;
}

bool output_unusable(void)
{
    if ((fcntl(STDOUT_FILENO, F_GETFL) & O_ACCMODE) != O_RDONLY) {
        return false;
    }
    fprintf(stderr, "cairn: standard output is closed\n");
    return true;
}

int output_end(int code)
{
    (void)fflush(stdout);
    if (output_error == 0 || output_error == EPIPE) {
        return code;
    }
    fprintf(stderr, "cairn: cannot write to standard output: %s\n",
            output_error == EBADF ? "it is closed" : strerror(output_error));
    return code == EXIT_OK ? EXIT_FAILED : code;
}
