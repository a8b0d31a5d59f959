cairn_room(cairn_machine SOURCES machine.c LIBS cairn_base)
cairn_room(cairn_config
    SOURCES config.c config_table.c config_values.c config_check.c config_places.c config_kubernetes.c
        config_print.c config_derive.c config_log_dirs.c config_kafka.c mounts.c
    LIBS cairn_machine cairn_fsm cairn_sasl cairn_oidc cairn_native_proto cairn_env cairn_env_download)
