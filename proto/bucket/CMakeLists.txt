cairn_room(cairn_bucket_proto FOLDERS . LIBS cairn_native_proto cairn_record OpenSSL::Crypto)
