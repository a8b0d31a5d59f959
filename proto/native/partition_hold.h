/* The default limits of a hold's wait for producers: a minute more than a client's interval for refreshing metadata. */
#ifndef CAIRN_NATIVE_PARTITION_HOLD_H
#define CAIRN_NATIVE_PARTITION_HOLD_H

#define HOLD_DEFAULT_WAIT_MS 360000
#define HOLD_SARAMA_WAIT_MS 660000

#endif
