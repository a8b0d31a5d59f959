/* A hash table from partitions to numbers, such as indexes into the caller's array. It is a JSON object: create it with
 * json_object(), and free it with json_decref(). */
#ifndef CAIRN_CLI_PARTITION_MAP_H
#define CAIRN_CLI_PARTITION_MAP_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* False: out of memory. */
bool partition_map_set(json_t *map, const char *topic, int32_t partition, size_t value);
/* SIZE_MAX: the partition is not in the map. */
size_t partition_map_get(const json_t *map, const char *topic, int32_t partition);

#endif
