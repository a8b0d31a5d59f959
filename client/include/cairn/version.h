/* The version of these headers. cairn_version() returns that of the library which the program runs with.
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     #if !CAIRN_VERSION_AT_LEAST(0, 8, 0)
 *     #error "this program needs a newer libcairn"
 *     #endif
 *
 *     int main(void)
 *     {
 *         printf("built with %s, running with %s\n", CAIRN_VERSION, cairn_version());
 *         return 0;
 *     }
 */
#ifndef CAIRN_VERSION_H
#define CAIRN_VERSION_H

#define CAIRN_VERSION "0.9.0"
#define CAIRN_VERSION_MAJOR 0
#define CAIRN_VERSION_MINOR 9
#define CAIRN_VERSION_PATCH 0

#define CAIRN_VERSION_AT_LEAST(major, minor, patch)                                                                    \
    (CAIRN_VERSION_MAJOR * 1000000L + CAIRN_VERSION_MINOR * 1000L + CAIRN_VERSION_PATCH >=                             \
     1000000L * (major) + 1000L * (minor) + (patch))

#endif
