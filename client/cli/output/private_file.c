#include "client/cli/output/private_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define PRIVATE_MODE 0600

int private_file_open(const char *path, int flags)
{
    int fd = open(path, flags | O_CREAT | O_CLOEXEC, PRIVATE_MODE);
    struct stat status;

    /* The file may have existed. Some file systems have no modes, which must not prevent saving. */
    if (fd >= 0 && fstat(fd, &status) == 0 && S_ISREG(status.st_mode)) {
        (void)fchmod(fd, PRIVATE_MODE);
    }
    return fd;
}

static FILE *stream_of(int fd, const char *mode)
{
    FILE *stream = fd >= 0 ? fdopen(fd, mode) : NULL;

    if (stream == NULL && fd >= 0) {
        (void)close(fd);
    }
    return stream;
}

FILE *private_file_replace(const char *path)
{
    return stream_of(private_file_open(path, O_WRONLY | O_TRUNC), "w");
}

FILE *private_file_append(const char *path)
{
    return stream_of(private_file_open(path, O_RDWR | O_APPEND), "a+");
}
