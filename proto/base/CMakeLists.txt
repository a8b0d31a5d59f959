cairn_room(cairn_base
    SOURCES arena.c aws_config.c base64.c block.c buf.c crc32c.c entry.c err.c histogram.c http_policy.c intern.c log.c
            murmur2.c properties.c sha256.c siphash.c text.c units.c url_secrets.c uuid.c varint.c
    LIBS ${ISAL_LIBRARY} OpenSSL::Crypto)
if(CAIRN_MUTANTS)
    target_sources(cairn_base PRIVATE mutant.c)
endif()
