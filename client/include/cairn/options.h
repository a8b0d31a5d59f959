/* Options have a name and a value, both as text, so that a program can pass on what its user wrote. Clients, producers
 * and consumers have different options, listed below. An unknown name or a value that is not allowed is an error.
 * Options that end in _ms or _bytes also take a value with a unit, such as 30s or 64MiB.
 *
 *     #include <cairn/cairn.h>
 *     #include <stdio.h>
 *
 *     int main(void)
 *     {
 *         struct cairn_options *options = cairn_options_new();
 *         struct cairn_client *client = NULL;
 *         struct cairn_producer *producer = NULL;
 *         struct cairn_error error;
 *         int rv = cairn_client_open("127.0.0.1:7400", NULL, &client, &error);
 *
 *         cairn_options_set(options, "linger_ms", "2");
 *         cairn_options_set(options, "compression", "zstd");
 *         if (rv == 0) {
 *             rv = cairn_producer_open(client, options, &producer, &error);
 *         }
 *         cairn_options_free(options); // they were copied
 *         if (rv != 0) {
 *             fprintf(stderr, "%s\n", error.text);
 *         }
 *         cairn_producer_close(producer, 0);
 *         cairn_client_close(client);
 *         return rv == 0 ? 0 : 1;
 *     }
 *
 * Client
 *   client_id                a name for this client in the logs of the nodes. Default: empty
 *   client_rack              the rack or zone of this client, as in the nodes' node.rack; also spelled client.rack. Its
 *                            consumers then fetch from a replica in that rack, which may be a follower. Default: empty
 *   tls                      true: encrypt all connections, and check that a node's certificate names its host. Each
 *                            of the next three options also turns this on. Default: false
 *   tls_ca_file              the authorities that are trusted (PEM). Default: those of the system
 *   tls_cert_file            this client's certificate (PEM), if it shall say who the client is. Default: none
 *   tls_key_file             its key, which others must not be able to read. If one of the three files is replaced,
 *                            new connections use the new one
 *   user, password           who the client is. Where a listener authenticates nobody, it goes on without them.
 *                            Default: none
 *   token, token_file        a JSON Web Token in place of them. The file is read again for each authentication, so
 *                            another program can renew it. Default: none
 *   mechanism                SCRAM-SHA-256, SCRAM-SHA-512, PLAIN or OAUTHBEARER; the last two need TLS.
 *                            Default: SCRAM-SHA-256, or OAUTHBEARER with a token
 *   connect_timeout_ms       how long to wait for a connection before the client tries the next address. Default: 1000
 *   request_timeout_ms       if nothing of an answer arrives for this long, the client closes the connection.
 *                            Default: 5000
 *   metadata_max_age_ms      how often the client asks again where the partitions of its topics are. Default: 60000
 * Producer
 *   linger_ms                how long a record may wait for more records, to share a batch with them. It waits only
 *                            while earlier batches of its partition have no answer yet; otherwise it is sent at once.
 *                            Records without a key go to another partition after each batch; they wait for the answer
 *                            to the last batch, whichever partition it went to. While 1,024 batches have no answer, all
 *                            further ones wait their turn, and grow. Default: 5
 *   batch_size_bytes         a batch of this size is sent without waiting longer. So is one that reaches its topic's
 *                            max.message.bytes. Default: 262144
 *   buffer_max_bytes         memory for all batches that have no answer yet. Default: 67108864
 *   compression              none, gzip, snappy, lz4 or zstd. Default: none
 *   partitioner              the hash that chooses a key's partition. murmur2 agrees with Java, kafka-python, franz-go
 *                            and kafkajs; crc32 with librdkafka, confluent-kafka and kcat; fnv1a with Sarama.
 *                            librdkafka's names murmur2_random, consistent_random and fnv1a_random work too. An empty
 *                            key is hashed like any other. Default: the topic's once.partitioner, which is murmur2
 *                            unless it was set
 *   choose_partitions        true: the program chooses partitions. false: a record with a key is refused if its
 *                            partition is 0, as in a message that leaves it unset, and the key belongs to another one.
 *                            Default: false
 *   callbacks                where the delivery callback runs. background: on the client's thread; dispatch: in the
 *                            program's call of cairn_producer_dispatch. Default: background
 *   max_block_ms             how long cairn_producer_send may wait for room in the buffer or for the topic's metadata;
 *                            0: it never waits. Default: 60000
 *   delivery_timeout_ms      a batch without an answer ends after this time: with CAIRN_ERR_UNKNOWN_OUTCOME if it was
 *                            ever sent, otherwise with CAIRN_ERR_TIMEOUT, or CAIRN_ERR_AUTHENTICATION if the client's
 *                            login is refused. One that has just been sent waits up to 5 s longer. Default: 300000,
 *                            and 30000 in a worker
 *   in_flight_max            how many batches of a partition may be sent without an answer, 1 to 5. Default: 5
 *   transactional_id         the name under which the producer has transactions (<cairn/producer.h>). Default: empty,
 *                            so it has none
 *   transaction_timeout_ms   a transaction that is open for longer is aborted. At most the cluster's
 *                            transaction.max.timeout.ms, which is 900000 unless it was raised. Default: 60000
 * Consumer
 *   on_out_of_range          what to do if the position is outside of the log, for example because its records were
 *                            deleted. error: poll returns an error; earliest: continue at the first record; latest:
 *                            continue at the end. If the topic was deleted and created again, error means the same,
 *                            and the other two read the new topic from its first record. A member of a group
 *                            starts over without an error. Default: error
 *   on_damaged               what to do after poll has reported a batch that cannot be read: retry fetches it again,
 *                            skip loses its records and continues after it. Default: retry
 *   fetch_max_bytes          size limit of one answer, for each partition. Default: 2097152
 *   prefetch_max_bytes       how much the consumer fetches ahead of the program's polls, for each partition.
 *                            Default: 8388608
 *   prefetch_total_bytes     the consumer stops fetching while it holds this much for all partitions that are not
 *                            paused. Answers that are under way come on top.
 *                            Default: 33554432, or four times prefetch_max_bytes if that is more
 *   fetch_max_wait_ms        how long a node waits for new records before it sends an empty answer. Default: 500
 *   max_poll_records         the most records that one poll returns. Default: no limit
 *   done_by                  when a record counts as processed: poll when the program polls again, record when it
 *                            calls cairn_consumer_done for the record. Default: poll
 *   isolation                which records of transactions the consumer gets. committed: only those of committed ones;
 *                            it waits behind a transaction that is open. uncommitted: all, also of aborted ones.
 *                            Default: committed
 * Consumer in a group (<cairn/group.h>)
 *   group_id                 the name of the consumer group; empty: the consumer is in no group. Default: empty
 *   group_instance_id        makes this a static member: after a restart within the session timeout it has the same
 *                            partitions again. Default: empty
 *   group_protocol           classic: a member assigns the partitions, and all wait for each rebalance. consumer: the
 *                            cluster assigns them (KIP-848), and only the partitions that move pause. A group can have
 *                            members of both kinds. Default: classic
 *   assignors                how the group may distribute partitions, the preferred way first: range, roundrobin,
 *                            cooperative-sticky. With only cooperative-sticky, members go on reading the
 *                            partitions that they keep while the others are moved. With group_protocol=consumer it is
 *                            uniform (if not set) or range. Default: range,roundrobin
 *   from_offset              where to begin if the group has not committed an offset: earliest or latest.
 *                            Default: earliest
 *   session_timeout_ms       a member that sends nothing for this long is removed from the group. Default: 45000
 *   heartbeat_interval_ms    how often a member sends heartbeats. Default: 3000
 *   max_poll_interval_ms     a member that does not poll for this long loses its partitions. A rebalance waits for it
 *                            equally long. Default: 300000
 *   on_lost                  what happens when the member was removed from its group, besides the callbacks for
 *                            rebalances and events. warn: a program with neither callback gets a line on standard
 *                            error; error: one poll returns CAIRN_ERR_UNKNOWN_MEMBER. Either way the consumer joins
 *                            again. Default: warn
 *   finish_timeout_ms        with done_by=record: how long a rebalance waits for records that are not done; at most
 *                            half of max_poll_interval_ms. Default: 30000
 *   auto_commit              true: the consumer commits automatically; false: the program commits. Default: true
 *   auto_commit_interval_ms  how often the consumer commits automatically. Default: 5000
 */
#ifndef CAIRN_OPTIONS_H
#define CAIRN_OPTIONS_H

#include <cairn/export.h>

#ifdef __cplusplus
extern "C" {
#endif

struct cairn_options;

/* Returns NULL if there is no memory. Not thread-safe. */
CAIRN_API struct cairn_options *cairn_options_new(void);
CAIRN_API void cairn_options_free(struct cairn_options *options);

/* Copies both texts. If a name is set twice, the newer value counts. This call does not check name and value; the
 * call that gets the options does. Errors: CAIRN_ERR_NOMEM, CAIRN_ERR_INVALID (an argument is NULL). */
CAIRN_API int cairn_options_set(struct cairn_options *options, const char *name, const char *value);

#ifdef __cplusplus
}
#endif

#endif
