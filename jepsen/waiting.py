"""Gives this folder the helper with which all Python tests wait."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))

from cairntest import Deadline, wait_until

__all__ = ["Deadline", "wait_until"]
