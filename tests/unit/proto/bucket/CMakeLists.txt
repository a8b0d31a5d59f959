cairn_test(test_bucket_object SOURCES test_object.c LIBS cairn_bucket_proto)
cairn_test(test_bucket_segment SOURCES test_segment.c LIBS cairn_bucket_proto)
