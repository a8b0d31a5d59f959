cairn_room(cairn_wal
    SOURCES wal.c wal_account.c wal_cache.c wal_carry.c wal_check.c wal_direct.c wal_encode.c wal_files.c wal_flush.c wal_format.c wal_fresh.c wal_index.c wal_job.c
            wal_pool.c wal_read.c wal_recover.c wal_replay.c wal_scan.c wal_toc.c
            wal_chunk.c wal_choose.c wal_copy.c wal_page.c wal_place.c wal_restore.c wal_save.c wal_spare.c wal_walk.c
            wal_fsck.c wal_purge.c wal_verify.c wal_witness.c wal_read_cache.c wal_invariants.c wal_pace.c wal_reread.c
            wal_pack.c wal_packing.c wal_run.c wal_sample.c
    LIBS cairn_env cairn_base PkgConfig::ZSTD)
