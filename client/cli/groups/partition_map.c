#include "client/cli/groups/partition_map.h"

#include <stdio.h>

#define KEY_SIZE 300 /* a topic's name has at most 249 bytes */

static const char *key_of(const char *topic, int32_t partition, char key[KEY_SIZE])
{
    (void)snprintf(key, KEY_SIZE, "%d/%s", partition, topic);
    return key;
}

bool partition_map_set(json_t *map, const char *topic, int32_t partition, size_t value)
{
    char key[KEY_SIZE];

    return json_object_set_new_nocheck(map, key_of(topic, partition, key), json_integer((json_int_t)value)) == 0;
}

size_t partition_map_get(const json_t *map, const char *topic, int32_t partition)
{
    char key[KEY_SIZE];
    const json_t *value = json_object_get(map, key_of(topic, partition, key));

    return value != NULL ? (size_t)json_integer_value(value) : SIZE_MAX;
}
