/* Includes all of libcairn. A program can also include only the headers that it needs.
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         printf("libcairn %s\n", cairn_version());
 *         return 0;
 *     }
 *
 * To build it: cc version.c $(pkg-config --cflags --libs cairn). The first example of each header is such a program,
 * for a node at 127.0.0.1:7400. */
#ifndef CAIRN_H
#define CAIRN_H

#include <cairn/access.h>
#include <cairn/admin.h>
#include <cairn/client.h>
#include <cairn/consumer.h>
#include <cairn/error.h>
#include <cairn/group.h>
#include <cairn/group_admin.h>
#include <cairn/operate.h>
#include <cairn/options.h>
#include <cairn/producer.h>
#include <cairn/queue.h>
#include <cairn/version.h>
#include <cairn/worker.h>

#endif
