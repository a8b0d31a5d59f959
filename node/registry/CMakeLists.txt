cairn_room(cairn_registry
    SOURCES rest.c rest_contract.c rest_delete.c rest_encode.c rest_ids.c rest_import.c rest_judge.c rest_keys.c
            rest_names.c rest_post.c rest_print.c rest_query.c rest_read.c rest_routes.c rest_rules.c
    LIBS cairn_service cairn_schema)
