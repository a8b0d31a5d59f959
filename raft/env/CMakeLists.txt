cairn_room(cairn_env
    SOURCES env_uv.c env_uv_address.c env_uv_connect.c env_uv_cow.c env_uv_crash.c env_uv_dir.c env_uv_file.c env_uv_fs.c env_uv_aio.c env_uv_listen.c env_uv_net.c
            env_bucket.c env_bucket_directory.c env_bucket_files.c env_bucket_threads.c env_parallel.c env_uv_segments.c env_uv_work.c log_queue.c mailbox.c timers.c
    LIBS cairn_base cairn_net PkgConfig::UV)

pkg_check_modules(LIBCURL REQUIRED IMPORTED_TARGET GLOBAL libcurl>=7.87)
cairn_room(cairn_env_download SOURCES env_download.c LIBS cairn_base PkgConfig::LIBCURL)

pkg_check_modules(EXPAT REQUIRED IMPORTED_TARGET GLOBAL expat)
cairn_room(cairn_env_s3 FOLDERS s3 azure LIBS cairn_env OpenSSL::Crypto PkgConfig::EXPAT PkgConfig::JANSSON PkgConfig::LIBCURL)
