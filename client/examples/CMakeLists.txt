# The example systems. They link the shared libcairn, so they can use only what its users can.
pkg_check_modules(EXAMPLES IMPORTED_TARGET libcurl sqlite3 libcrypto)
pkg_check_modules(PQ IMPORTED_TARGET libpq)
if(NOT EXAMPLES_FOUND OR NOT PQ_FOUND)
    message(FATAL_ERROR "The example systems need libcurl, SQLite, libcrypto and libpq.\n"
                        "What to do: run ./deploy/install-deps --examples, or configure with -DCAIRN_EXAMPLES=OFF.")
endif()

cairn_room(examples_common
    SOURCES common/accept.c common/event.c common/http_call.c common/http_server.c common/journal.c common/loop.c
            common/postgres.c common/program.c common/reader.c common/signature.c common/sql.c common/writer.c
    LIBS cairn_shared PkgConfig::EXAMPLES PkgConfig::PQ PkgConfig::MICROHTTPD PkgConfig::JANSSON)
target_include_directories(examples_common PUBLIC ../include)
add_custom_target(example_systems)

# example_system(<folder> <file>...): the program bin/<folder>
function(example_system name)
    list(TRANSFORM ARGN PREPEND ${name}/)
    add_executable(${name} ${ARGN})
    target_link_libraries(${name} PRIVATE examples_common)
    set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY bin)
    add_dependencies(example_systems ${name})
endfunction()

example_system(demo main.c send.c)
example_system(gateway books.c charges.c faults.c main.c webhooks.c)
example_system(payments adapter.c api.c audit.c dashboard.c fraud.c jobs.c ledger.c main.c messages.c
               payment.c reconcile.c subscriptions.c throttle.c webhooks.c)
example_system(orders analytics.c checkout.c coordinator.c expiry.c inventory.c main.c notification.c order.c payment.c
               stock.c story.c synchronous.c warehouse.c)
example_system(outbox changes.c main.c relay.c service.c)
