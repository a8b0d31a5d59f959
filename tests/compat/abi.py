"""The C interface of libcairn: its ABI as abidiff sees it, and the constants of its headers."""

import lzma
import re
import subprocess
import tempfile
from pathlib import Path
from xml.etree import ElementTree

from cluster import check


def reachable(start, types):
    """The elements, and all types that they use. Structs outside the public headers become opaque."""
    found, todo = {}, list(start)
    while todo:
        element = todo.pop()
        if element.tag == "class-decl" and "/include/cairn/" not in element.get("filepath", ""):
            element[:] = []
            element.attrib.pop("size-in-bits", None)
            element.set("is-declaration-only", "yes")
        for part in element.iter():
            for used in map(part.get, ("type-id", "naming-typedef-id")):
                if used in types and used not in found:
                    found[used] = types[used]
                    todo.append(types[used])
    return [*found.values(), *start]


def describe(library):
    """abidw's description, cut down to the exported functions and their types.

    Left as it is, it lets changes pass: abidw ties no symbol to a function that it first met as a declaration, abidiff
    does not compare a function whose symbol has gained a version, and --headers-dir cannot tell our private headers
    from public ones of the same name."""
    text = subprocess.check_output(["abidw", "--no-corpus-path", "--no-architecture", library])
    root = ElementTree.fromstring(text)
    functions = {}
    for symbol in root.find("elf-function-symbols"):
        name = symbol.get("name")
        symbol.attrib = {key: value for key, value in symbol.attrib.items() if "version" not in key}
        functions[name] = root.find(f"abi-instr/function-decl[@name='{name}']")
        check(functions[name] is not None, f"{library} has no debug information for {name}")
        functions[name].attrib.update({"mangled-name": name, "elf-symbol-id": name})
    types = {element.get("id"): element for element in root.iterfind("abi-instr/*[@id]")}
    unit = ElementTree.Element("abi-instr", {"address-size": "64", "path": "libcairn", "language": "LANG_C11"})
    unit.extend(reachable(list(functions.values()), types))
    root[:] = [root.find("elf-function-symbols"), unit]
    for element in root.iter():
        for name in "filepath", "line", "column":
            element.attrib.pop(name, None)
    return ElementTree.tostring(root, encoding="unicode").replace('"', "'")


def record(release, build):
    text = describe(build.library)
    (release.folder / "libcairn.abi.xz").write_bytes(lzma.compress(text.encode()))


def recorded(release):
    return lzma.decompress((release.folder / "libcairn.abi.xz").read_bytes()).decode()


def differences(release, library):
    """abidiff's report, or an empty text if programs built against the release can use the library."""
    with tempfile.TemporaryDirectory() as folder:
        old, new = Path(folder, "old"), Path(folder, "new")
        old.write_text(recorded(release))
        new.write_text(describe(library))
        command = ["abidiff", "--no-added-syms", "--no-default-suppression", "--leaf-changes-only"]
        done = subprocess.run([*command, old, new], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return f"abidiff exited with {done.returncode}:\n{done.stdout}" if done.returncode else ""


def constants(headers):
    """The value of each macro and enumerator. Programs have them compiled in, and abidiff cannot see macros."""
    compiler, include = ["cc", f"-I{headers}", "-x", "c", "-"], "#include <cairn/cairn.h>\n"
    text = subprocess.check_output([*compiler, "-E", "-dD"], input=include, text=True)
    names = set(re.findall(r"#define (CAIRN_\w+) +[-(\d]", text))
    names |= set(re.findall(r"\bCAIRN_\w+", re.sub(r"(?m)^#.*", "", text)))
    names = {name for name in names if not name.startswith("CAIRN_VERSION")}  # each release changes these
    lines = "".join(f'printf("constant {name} = %lld\\n", (long long)({name}));' for name in sorted(names))
    with tempfile.TemporaryDirectory() as folder:
        source = f"{include}#include <stdio.h>\nint main(void) {{ {lines} }}"
        subprocess.run([*compiler, "-o", f"{folder}/constants"], input=source, text=True, check=True)
        return set(subprocess.check_output([f"{folder}/constants"], text=True).splitlines())
