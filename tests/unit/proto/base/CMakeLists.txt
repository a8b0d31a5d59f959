foreach(name block err cursor varint list crc32c murmur2 uuid histogram initializers log sha256 text units)
    cairn_test(test_base_${name} SOURCES test_${name}.c LIBS cairn_base)
endforeach()

# These two let allocation fail on demand.
foreach(name buf entry)
    cairn_test(test_base_${name} SOURCES test_${name}.c LIBS cairn_base
               LINK_OPTIONS -Wl,--wrap=malloc -Wl,--wrap=calloc)
endforeach()
