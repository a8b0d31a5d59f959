"""The name under which older tests import cairntest.cluster. New tests import cairntest."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

import cairntest

sys.modules[__name__] = sys.modules[cairntest.__name__ + ".cluster"]
