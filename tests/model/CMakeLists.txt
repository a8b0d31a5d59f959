# It has its own copy of the coordinator's code, with the mutants, in every build.
file(GLOB coordinator CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/node/fsm/txn/*.c)
add_library(txn_with_mutants OBJECT ${coordinator} ${PROJECT_SOURCE_DIR}/proto/base/mutant.c)
target_compile_definitions(txn_with_mutants PUBLIC CAIRN_MUTANTS=1)
target_link_libraries(txn_with_mutants PUBLIC cairn_native_proto cairn_base)
add_executable(txn-model main.cc client.cc cluster.cc coordinator.cc)
target_link_libraries(txn-model PRIVATE txn_with_mutants)
target_compile_options(txn-model PRIVATE -O2)

function(model_test name verdict)
    add_test(NAME model_${name} COMMAND txn-model ${ARGN})
    set_tests_properties(model_${name} PROPERTIES LABELS "sim;slow" PASS_REGULAR_EXPRESSION "^${verdict}")
endfunction()

model_test(librdkafka HOLDS batches=2 breaks=1 expiries=1 deletions=1)
model_test(java3 HOLDS client=java3 offsets=1 breaks=1 moves=1)
model_test(java3_timeout HOLDS client=java3 offsets=1 timeouts=1 late-markers=1)
model_test(java3_all HOLDS client=java3 offsets=1 breaks=1 moves=1 timeouts=1 late-markers=1)
set_tests_properties(model_java3_all PROPERTIES LABELS full)
model_test(java4 HOLDS client=java4 offsets=1 breaks=1 moves=1)
model_test(java4_timeout HOLDS client=java4 offsets=1 moves=1 timeouts=1)
model_test(kafkajs HOLDS client=kafkajs offsets=1 breaks=1 moves=2)
model_test(brod HOLDS client=brod offsets=1 moves=1 timeouts=1)
model_test(ruby_kafka HOLDS client=ruby-kafka offsets=1 breaks=1 moves=1)
model_test(outage HOLDS moves=1 outages=1)
model_test(outage_java4 HOLDS client=java4 moves=1 outages=1)
model_test(kafkajs_late_offsets BREAKS client=kafkajs offsets=1 breaks=1 mutant=OFFSETS_OUTLIVE_ABORT)

# Each line removes a rule, with the faults that it is for.
foreach(options
        "mutant=OLD_CONNECTION_HEARD breaks=1"
        "mutant=CONNECTION_OLDER_THAN_LEADER breaks=1 moves=2"
        "mutant=EPOCH_KEPT_AFTER_ABORT breaks=1"
        "mutant=OLD_OFFSETS_HEARD offsets=1 breaks=1"
        "mutant=OFFSETS_OUTLIVE_ABORT client=java3 offsets=1 breaks=1"
        "mutant=ABORT_IGNORES_EPOCH client=brod offsets=1"
        "mutant=CLOSES_WITHOUT_RETRY client=ruby-kafka offsets=1 moves=1"
        "mutant=MARKER_BEFORE_DECISION timeouts=1"
        "mutant=ADD_BEFORE_MARKERS"
        "mutant=RESERVED_FORGOTTEN client=java4 moves=1"
        "mutant=RESERVED_NOT_PROBED client=java4 moves=1"
        "mutant=UNRESERVED_NOT_STORED client=java4 moves=1"
        "mutant=MARKERS_NEVER_DEFERRED moves=1 outages=1"
        "mutant=DEFERRED_MARKER_DROPPED moves=1"
        "mutant=ADD_BEFORE_DEFERRED_MARKER moves=1"
        "without=verify breaks=1"
        "without=cancel breaks=1"
        "without=number late-markers=1"
        "without=confirm breaks=1 moves=2"
        "without=keep-open breaks=1 expiries=1"
        "without=answer-first client=kafkajs offsets=1"
        "without=close-idle client=kafkajs moves=1")
    separate_arguments(options)
    list(GET options 0 name)
    string(REPLACE "=" "_" name ${name})
    model_test(${name} BREAKS ${options})
endforeach()
