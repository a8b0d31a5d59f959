# Several libraries: state machines need only the rules, and libcairn needs no JSON.
cairn_room(cairn_access SOURCES access.c acl_text.c host.c role_list.c LIBS cairn_native_proto)
cairn_room(cairn_sasl SOURCES sasl.c scram.c scram_exchange.c LIBS cairn_access OpenSSL::Crypto)
if(NOT CAIRN_CLIENT_ONLY)
    cairn_room(cairn_jwt SOURCES jwks.c jwt.c LIBS cairn_access cairn_base OpenSSL::Crypto PkgConfig::JANSSON)
    cairn_room(cairn_oauth_client SOURCES oauth_client.c LIBS cairn_native_proto PkgConfig::JANSSON)
    cairn_room(cairn_oidc SOURCES oidc.c LIBS cairn_jwt cairn_oauth_client)
endif()
