"""Installs a package of conda-forge, with its dependencies: conda_install.py SPEC PREFIX CACHE_DIR"""

import asyncio
import os
import sys
from pathlib import Path

from rattler import Gateway, VirtualPackage, install, solve


async def main(spec: str, prefix: Path, cache: Path) -> None:
    records = await solve(["conda-forge"], [spec], Gateway(cache_dir=cache), virtual_packages=VirtualPackage.detect())
    await install(records, prefix, cache_dir=cache, show_progress=False)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])))
    os._exit(0)  # rattler's threads can abort a regular exit (PyO3/pyo3-async-runtimes, issue 40)
