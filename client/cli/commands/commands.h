/* The commands, one file each. */
#ifndef CAIRN_CLI_COMMANDS_H
#define CAIRN_CLI_COMMANDS_H

#include "client/cli/parser/args.h"

extern const struct command command_try;
extern const struct command command_cluster_describe;
extern const struct command command_cluster_check;
extern const struct command command_cluster_what_if;
extern const struct command command_cluster_report;
extern const struct command command_cluster_upgrade;
extern const struct command command_cluster_cert;
extern const struct command command_client_list;
extern const struct command command_config_describe;
extern const struct command command_config_alter;
extern const struct command command_export;
extern const struct command command_apply;
extern const struct command command_backup_describe;
extern const struct command command_backup_now;
extern const struct command command_backup_reset;
extern const struct command command_bucket_claim;
extern const struct command command_bucket_keys;
extern const struct command command_erase_key;
extern const struct command command_erase_now;
extern const struct command command_erase_describe;
extern const struct command command_erase_confirm;
extern const struct command command_topic_create;
extern const struct command command_topic_list;
extern const struct command command_topic_alter;
extern const struct command command_topic_describe;
extern const struct command command_topic_delete;
extern const struct command command_topic_undelete;
extern const struct command command_topic_purge;
extern const struct command command_topic_delete_records;
extern const struct command command_node_drain;
extern const struct command command_node_undrain;
extern const struct command command_node_list;
extern const struct command command_node_log_level;
extern const struct command command_node_decommission;
extern const struct command command_node_replace;
extern const struct command command_rebalance_plan;
extern const struct command command_rebalance_apply;
extern const struct command command_rebalance_describe;
extern const struct command command_rebalance_pause;
extern const struct command command_rebalance_resume;
extern const struct command command_rebalance_cancel;
extern const struct command command_partition_list;
extern const struct command command_partition_move;
extern const struct command command_partition_recover;
extern const struct command command_restore_describe;
extern const struct command command_restore_resume;
extern const struct command command_restore_lost;
extern const struct command command_restore_accept_loss;
extern const struct command command_restore_finish;
extern const struct command command_restore_cancel;
extern const struct command command_restore;
extern const struct command command_produce;
extern const struct command command_consume;
extern const struct command command_trace;
extern const struct command command_group_list;
extern const struct command command_group_describe;
extern const struct command command_group_lag;
extern const struct command command_group_reset_offsets;
extern const struct command command_group_delete_offsets;
extern const struct command command_group_delete;
extern const struct command command_group_retries;
extern const struct command command_dead_list;
extern const struct command command_dead_describe;
extern const struct command command_dead_redrive;
extern const struct command command_dead_discard;
extern const struct command command_schedule_create;
extern const struct command command_schedule_list;
extern const struct command command_schedule_describe;
extern const struct command command_schedule_pending;
extern const struct command command_schedule_cancel;
extern const struct command command_schedule_pause;
extern const struct command command_schedule_resume;
extern const struct command command_txn_list;
extern const struct command command_txn_describe;
extern const struct command command_txn_abort;
extern const struct command command_schema_register;
extern const struct command command_schema_list;
extern const struct command command_schema_describe;
extern const struct command command_schema_check;
extern const struct command command_schema_diff;
extern const struct command command_schema_delete;
extern const struct command command_schema_export;
extern const struct command command_schema_import;
extern const struct command command_mirror_check;
extern const struct command command_mirror_create;
extern const struct command command_mirror_add;
extern const struct command command_mirror_alter;
extern const struct command command_mirror_list;
extern const struct command command_mirror_describe;
extern const struct command command_mirror_pause;
extern const struct command command_mirror_resume;
extern const struct command command_mirror_promote;
extern const struct command command_mirror_export;
extern const struct command command_mirror_reverse;
extern const struct command command_mirror_replay;
extern const struct command command_mirror_switchover;
extern const struct command command_mirror_delete;
extern const struct command command_user_create;
extern const struct command command_user_list;
extern const struct command command_user_alter;
extern const struct command command_user_delete;
extern const struct command command_user_verifier;
extern const struct command command_role_add;
extern const struct command command_role_revoke;
extern const struct command command_role_list;
extern const struct command command_acl_allow;
extern const struct command command_acl_deny;
extern const struct command command_acl_revoke;
extern const struct command command_acl_list;
extern const struct command command_acl_check;
extern const struct command command_acl_missing;
extern const struct command command_quota_alter;
extern const struct command command_quota_list;
extern const struct command command_bench_produce;
extern const struct command command_bench_consume;
extern const struct command command_bench_latency;
extern const struct command command_login;
extern const struct command command_logout;
extern const struct command command_whoami;
extern const struct command command_profile_create;
extern const struct command command_profile_list;
extern const struct command command_profile_use;
extern const struct command command_profile_delete;
extern const struct command command_completion;

/* Prints the restorable topics whose names match. Returns the exit code. */
int topic_list_deleted(struct cli *cli, bool (*matches)(const void *pattern, const char *name), const void *pattern);

/* They refuse, or warn of, a spelling that does not name who is meant. They return the exit code. */
int acl_check_user(const struct command *command, const char *user);
int acl_check_role(const struct command *command, const char *role);

struct replay;
/* For "cairn mirror replay": reads the files @names, or standard input, and replays them with the producer of "cairn
 * produce". Returns the exit code; an error was printed. */
int produce_replay(const struct command *command, struct replay *r, int count, char **names);

#endif
