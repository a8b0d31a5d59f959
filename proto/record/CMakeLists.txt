cairn_room(cairn_record
    SOURCES codec.c codec_gzip.c codec_lz4.c codec_snappy.c codec_zstd.c record_batch.c record_builder.c record_inspect.c
            record_recode.c record_filter.c record_iter.c record_marker.c record_origin.c record_wire.c partitioner.c
    LIBS cairn_base PkgConfig::ZLIB PkgConfig::LZ4 PkgConfig::ZSTD ${SNAPPY_LIBRARY})
