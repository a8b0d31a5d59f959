/* Linked into every program of a ThreadSanitizer build. libuv closes descriptors with syscall(), which the sanitizer
 * does not intercept, so it would report a race when another thread gets the same descriptor number. */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SYSCALL_ARGUMENTS 6

long syscall(long number, ...) /* NOLINT(readability-inconsistent-declaration-parameter-name): glibc's is reserved */
{
    long (*libc_syscall)(long, ...);
    long a[SYSCALL_ARGUMENTS];
    va_list arguments;

    va_start(arguments, number);
    for (int i = 0; i < SYSCALL_ARGUMENTS; i++) {
        a[i] = va_arg(arguments, long);
    }
    va_end(arguments);
    if (number == SYS_close) {
        return close((int)a[0]);
    }
    *(void **)&libc_syscall = dlsym(RTLD_NEXT, "syscall");
    return libc_syscall(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
