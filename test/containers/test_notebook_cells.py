"""``run_code`` as the cell of a notebook, with and without IPython."""

import base64
import json
import sys
from pathlib import Path

import pytest
import yr

PACKAGES = Path(__file__).parents[2] / "build" / "notebook"  # scripts/setup.sh installs them


@pytest.fixture(params=["python", pytest.param("ipython", marks=pytest.mark.long)])
def cell(request, driver, home):
    path = f"{Path(sys.executable).parent}:/usr/bin:/bin"
    box = yr.sandbox.Sandbox(env={"PYTHONPATH": str(PACKAGES), "PATH": path, "HOME": str(home)})
    ipython = request.param == "ipython"
    assert box.run_code("'get_ipython' in dir()", ipython=ipython)["result"] == str(ipython)
    return box.run_code


def test_await_and_shell_lines(cell):
    done = cell('import asyncio\nx = await asyncio.sleep(0, 41)\nif x:\n    !echo "it\'s"; echo b >&2\nx + 1')
    assert done == {"stdout": "it's\n", "stderr": "b\n", "result": "42", "error": None, "new_session": False}
    assert cell("asyncio.run(asyncio.sleep(0, x))")["result"] == "41"
    assert cell("'''\n!text'''")["result"] == r"'\n!text'"
    failed = cell("await asyncio.sleep(0)\n1 / 0")
    assert (failed["stdout"], failed["error"].count("File "), failed["error"].count("1 / 0")) == ("", 1, 1)
    for code, error in {"if": "SyntaxError", "time": "NameError", "exit(3)": "SystemExit: 3"}.items():
        assert error in cell(code)["error"]
    assert cell("import pickle\nclass A: pass\ntype(pickle.loads(pickle.dumps(A()))) is A")["result"] == "True"


def test_rich_outputs(cell):
    cell("class Picture(bytes):\n    def _repr_png_(self): return bytes(self)\n    def __repr__(self): return 'P'")
    done = cell("display(1); Picture(b'abc')")
    assert json.loads(json.dumps(done))["outputs"] == [{"text/plain": "1"}, {"text/plain": "P", "image/png": "YWJj"}]
    assert cell("display(2); 1 / 0")["outputs"] == [{"text/plain": "2"}]
    large = cell("display(Picture(7 << 20), 3)")
    assert large["outputs"] == [{"text/plain": "3"}]
    assert "may show 8 MiB" in large["stderr"]


@pytest.mark.long
def test_charts_magics_and_timeouts(cell):
    def pictures(code):
        done = cell(code)
        assert done["error"] is None
        return [base64.b64decode(output["image/png"])[1:4] for output in done.get("outputs", [])]

    assert pictures("import matplotlib.pyplot as plt\nfor _ in 1, 2: plt.plot([1, 2]); plt.show()") == [b"PNG"] * 2
    assert cell("plt.savefig('a.svg'); 'line2d' in open('a.svg').read()")["result"] == "True"
    assert pictures("plt.plot([1, 2])") == pictures("plt.gcf()") == pictures("plt.title('t')") == [b"PNG"]
    assert pictures("x = 1") == []
    assert cell("%pip --version")["stdout"].startswith("pip ")
    late = cell("import asyncio\ntry: await asyncio.sleep(600)\nfinally: x = 2", timeout=2)
    assert "keeps its variables" in late["error"]
    assert cell("x")["result"] == "2"
    if cell("get_ipython")["error"]:
        assert "needs IPython" in cell("%time x")["error"]
        return
    assert cell("!echo {x}")["stdout"] == cell("%%sh\necho 2")["stdout"] == "2\n"
    assert cell("from IPython.display import *\ndisplay(HTML('<b>'))")["outputs"][0]["text/html"] == "<b>"
    assert pictures("display(plt.gcf())") == [b"PNG"]
    assert pictures("%matplotlib inline\nplt.close('all'); plt.plot([1, 2]);") == [b"PNG"]
