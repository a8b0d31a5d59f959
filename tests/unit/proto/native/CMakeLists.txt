cairn_test(test_native_frame SOURCES test_frame.c LIBS cairn_native_proto)
cairn_test(test_native_frame_reader SOURCES test_frame_reader.c LIBS cairn_native_proto LINK_OPTIONS -Wl,--wrap=malloc)
cairn_test(test_native_messages SOURCES test_messages.c LIBS cairn_native_proto)
cairn_test(test_native_erased_keys SOURCES test_erased_keys.c LIBS cairn_native_proto)
