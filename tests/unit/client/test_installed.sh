#!/bin/sh
# Installs libcairn to an empty place and builds the examples there as a stranger would: with pkg-config alone.
# usage: test_installed.sh BUILD_DIR EXAMPLES_DIR
set -eu
build=$1
examples=$2
here=$(cd "$(dirname "$0")" && pwd)
prefix=$(mktemp -d)
trap 'rm -rf "$prefix"' EXIT

cmake --install "$build" --component client --prefix "$prefix" >/dev/null
PKG_CONFIG_PATH=$(find "$prefix" -name pkgconfig -type d)
export PKG_CONFIG_PATH
cd "$prefix"
for example in producer consumer group_consumer event_loop forward workers; do
    # shellcheck disable=SC2046
    ${CC:-cc} -std=c11 -Wall -Wextra -Werror -pthread "$examples/$example.c" -o "$example" \
        $(pkg-config --cflags --libs cairn)
    status=0
    LD_LIBRARY_PATH=$(pkg-config --variable=libdir cairn) "./$example" >/dev/null 2>&1 ||
        status=$?
    test "$status" -eq 2 || { echo "$example: ended with $status, not with its usage"; exit 1; }
done

library=$(find "$prefix" -name 'libcairn.so.0' | head -n 1)
readelf -d "$library" | grep -q 'SONAME.*libcairn\.so\.0' || { echo "no SONAME"; exit 1; }
foreign=$(nm -D --defined-only "$library" | awk '$2 != "A" {print $3}' | grep -v '^cairn_' || true)
test -z "$foreign" || { echo "exported by accident: $foreign"; exit 1; }
# The static library has the same functions and no others, so a program may use any of its internal names.
nm -D --defined-only "$library" | awk '$2 != "A" {sub(/@.*/, "", $3); print $3}' | sort >shared.txt
nm -g --defined-only "$(dirname "$library")/libcairn.a" | awk 'NF == 3 {print $3}' | sort | diff shared.txt -
echo 'int buf_new, error_set, murmur2;' >clash.c
# shellcheck disable=SC2046
${CC:-cc} "$examples/producer.c" clash.c -o static $(pkg-config --cflags --libs cairn-static)
./static no-port orders 2>&1 | grep -q 'is not HOST:PORT' || { echo "the static library does not work"; exit 1; }
headers=$(cd "$prefix/include" && find . -type f | grep -v '^\./cairn/' || true)
test -z "$headers" || { echo "foreign headers: $headers"; exit 1; }
# Each public header stands alone, in C and C++, and so does the first example that it gives.
for header in "$prefix"/include/cairn/*.h; do
    printf '#include <cairn/%s>\nextern int one;\n' "$(basename "$header")" >one.c
    ${CC:-cc} -std=c99 -Wall -Wextra -Werror -I"$prefix/include" -fsyntax-only one.c
    ${CC:-cc} -std=c11 -Wall -Wextra -Wpedantic -Werror -I"$prefix/include" -fsyntax-only one.c
    awk -f "$here/first_example.awk" "$header" >example.c
    ${CC:-cc} -std=c11 -Wall -Wextra -Werror -I"$prefix/include" -fsyntax-only example.c
    test -s example.c || test "$(basename "$header")" = export.h || { echo "$header: no example"; exit 1; }
    c++ -x c++ -std=c++11 -Wall -Wextra -Werror -I"$prefix/include" -fsyntax-only one.c
    c++ -x c++ -std=c++20 -Wall -Wextra -Wpedantic -Werror -I"$prefix/include" -fsyntax-only one.c
    c++ -x c++ -std=c++20 -Wall -Werror -I"$prefix/include" -fsyntax-only example.c
done
