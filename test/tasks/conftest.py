"""The SDK under test is that of this tree."""

import sys

from node import ROOT

sys.path.insert(0, str(ROOT / "sdk" / "python"))
