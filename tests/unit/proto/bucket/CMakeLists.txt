cairn_test(test_bucket_object SOURCES test_object.c LIBS cairn_bucket_proto)
