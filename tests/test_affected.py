"""affected.py on a small project, with real CMake, ninja and git."""

import contextlib
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import affected
from stages import git

RESULTS = Path(__file__).resolve().with_name("results.py")
FILES = {
    ".gitignore": "build\n",
    "CMakeLists.txt": """cmake_minimum_required(VERSION 4.4)
project(p C)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
enable_testing()
set(CMAKE_TEST_LAUNCHER env)
add_custom_command(OUTPUT made.h COMMAND cp ../made.txt made.h DEPENDS made.txt)
add_library(lib lib.c)
foreach(name linked plain reads slow)
    add_executable(${name} ${name}.c)
    add_test(NAME ${name} COMMAND ${name})
endforeach()
target_link_libraries(linked lib)
target_link_libraries(slow lib)
target_sources(plain PRIVATE made.h)
target_compile_definitions(reads PRIVATE DATA="${PROJECT_SOURCE_DIR}/data")
add_test(NAME given COMMAND plain ${PROJECT_SOURCE_DIR}/corpus)
add_test(NAME script COMMAND sh -c true)
set_tests_properties(linked plain reads given script PROPERTIES LABELS unit)
""",
    "inner.h": "",
    "outer.h": '#include "inner.h"\n',
    "lib.c": '#include "outer.h"\n',
    "made.txt": "",
    "plain.c": '#include "build/made.h"\nint main(void) {}\n',
    **dict.fromkeys(["linked.c", "reads.c", "slow.c"], "int main(void) {}\n"),
    "unused.h": "",
}
ALL = ["given", "linked", "plain", "reads", "script"]


def append(name, text="\n"):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    with open(name, "a") as f:
        f.write(text)


class Affected(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory(suffix=" with a space"))).resolve()
        cls.enterClassContext(contextlib.chdir(cls.root))
        for name, text in FILES.items():
            append(name, text)
        git("init")
        git("add", ".")
        git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--no-gpg-sign", "-m", "first")
        subprocess.check_output(["cmake", "-G", "Ninja", "-B", "build"])
        subprocess.check_output(["ninja", "-C", "build"])

    def tearDown(self):
        git("checkout", ".")
        git("clean", "-fd")

    def expect(self, tests, files):
        chosen, linted = affected.choose(self.root, self.root / "build")
        self.assertEqual((sorted(chosen), linted), (tests, files))

    def test_only_the_programs_of_the_selected_tests_are_built(self):
        subprocess.check_output(["cmake", "-G", "Ninja", "-B", "build/empty"])
        command = [sys.executable, "-B", RESULTS, "programs", "build/empty", "-R", "given|linked|script"]
        self.assertEqual(sorted(subprocess.check_output(command, text=True).split()), ["linked", "plain"])

    def test_no_change(self):
        self.expect(["script"], [])

    def test_a_source_file(self):
        append("lib.c")
        self.expect(["linked", "script"], ["lib.c"])

    def test_a_header_of_a_header(self):
        append("inner.h")
        self.expect(["linked", "script"], ["inner.h", "lib.c", "outer.h"])

    def test_the_source_of_a_generated_header(self):
        append("made.txt")
        self.expect(["given", "plain", "script"], ["made.txt", "plain.c"])

    def test_new_files_that_tests_read(self):
        append("data/a file")
        append("corpus/input")
        self.expect(["given", "reads", "script"], ["corpus/input", "data/a file"])

    def test_the_build_settings(self):
        append("CMakeLists.txt")
        self.expect(ALL, None)

    def test_a_deleted_file(self):
        Path("unused.h").unlink()
        self.expect(ALL, None)

    def test_the_settings_of_a_linter(self):
        append(".clang-tidy")
        self.expect(["script"], None)


if __name__ == "__main__":
    unittest.main()
