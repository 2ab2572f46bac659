"""What runs one cell of a Python session: IPython if the sandbox has it, and otherwise plain Python.

Like ``_kernel``, this file's text runs inside the sandbox, so it imports nothing of yr, and works on Python 3.7.
"""

from __future__ import annotations

import ast
import base64
import builtins
import contextlib
import functools
import importlib.machinery
import importlib.util
import io
import json
import linecache
import re
import shlex
import subprocess
import sys
import types
import warnings
from typing import Any

_MAX_OUTPUTS = 8 << 20  # bytes of a cell's rich outputs as JSON
_AWAIT = getattr(ast, "PyCF_ALLOW_TOP_LEVEL_AWAIT", 0)
_COROUTINE = 0x80  # inspect.CO_COROUTINE
_SHELL_LINE = re.compile(r"(\s*)(!|%(?=pip ))(.*)")
_REPRESENTATIONS = {
    "image/png": "_repr_png_",
    "image/jpeg": "_repr_jpeg_",
    "image/svg+xml": "_repr_svg_",
    "text/html": "_repr_html_",
    "text/markdown": "_repr_markdown_",
    "text/latex": "_repr_latex_",
    "application/json": "_repr_json_",
}


def _encode(value: object) -> str:
    return base64.b64encode(value).decode() if isinstance(value, bytes) else str(value)


class _Charts:
    """Shows the figures of pyplot, once a cell has imported it.

    Matplotlib's inline backend would close all figures after each cell, and so empty the file of a later ``savefig``.
    """

    def __init__(self, cells: Cells) -> None:
        self._cells = cells
        self._pyplot: Any = None
        self._last_shown: Any = None

    def find_spec(self, name: str, path: Any, target: Any = None) -> Any:
        spec: Any = importlib.machinery.PathFinder.find_spec(name, path) if name == "matplotlib.pyplot" else None
        if spec:
            spec.loader.exec_module = functools.partial(self._load, spec.loader.exec_module)
        return spec

    def _load(self, execute: Any, pyplot: Any) -> None:
        execute(pyplot)
        save_current = pyplot.savefig

        @functools.wraps(pyplot.show)
        def show(*_: Any, **__: Any) -> None:
            for figure in self._figures():
                self._cells.display(figure)
                self._last_shown = figure
            pyplot.close("all")

        @functools.wraps(save_current)
        def savefig(*args: Any, **options: Any) -> Any:
            save = self._last_shown.savefig if self._last_shown and not self._figures() else save_current
            return save(*args, **options)

        pyplot.show, pyplot.savefig, self._pyplot = show, savefig, pyplot

    def _figures(self) -> list[Any]:
        managers = self._pyplot._pylab_helpers.Gcf.figs if self._pyplot else {}
        return [managers[number].canvas.figure for number in sorted(managers)]

    def show_changed(self) -> None:
        for figure in self._figures():
            if figure.stale and figure.axes:
                self._cells.display(figure)

    @staticmethod
    def represent(value: Any) -> dict[str, Any]:
        figures = sys.modules.get("matplotlib.figure")
        if not figures or not isinstance(value, figures.Figure):
            return {}
        picture = io.BytesIO()
        try:
            value.savefig(picture, format="png", bbox_inches="tight")
        finally:
            value.stale = False
        return {"image/png": picture.getvalue()}


class Cells:
    """Runs cells in a module, with plain Python."""

    def __init__(self, module: types.ModuleType) -> None:
        self.outputs: list[dict[str, Any]] = []  # of the last cell, each by MIME type
        self._room = 0  # bytes that are left for them
        self._module = module
        self._count = 0
        self._loop: Any = None
        self._charts = _Charts(self)
        sys.meta_path.insert(0, self._charts)
        vars(builtins).update(display=self.display, _yr_shell=self._run_shell)

    def run(self, code: str) -> str | None:
        """Run a cell, and return the repr of its last expression."""
        self.outputs, self._room = [], _MAX_OUTPUTS
        value = self._evaluate(code)
        if value is not None and not code.rstrip().endswith(";"):
            bundle = self._bundle(value)
            if set(bundle) - {"text/plain"}:
                self._publish({"text/plain": repr(value), **bundle})
        self._charts.show_changed()
        return None if value is None else repr(value)

    def display(self, *values: Any) -> None:
        """Add values to the cell's outputs."""
        for value in values:
            self._publish({"text/plain": repr(value), **self._bundle(value)})

    def _publish(self, data: dict[str, Any], *_: Any, **__: Any) -> None:
        text = json.dumps(data, default=_encode, skipkeys=True)
        if len(text) > self._room:
            print(f"an output was left out, because a cell may show {_MAX_OUTPUTS >> 20} MiB", file=sys.stderr)
            return
        self._room -= len(text)
        self.outputs.append(json.loads(text))

    def _bundle(self, value: Any) -> dict[str, Any]:
        try:
            return self._charts.represent(value) or self._represent(value)
        except Exception as e:  # the cell itself has succeeded
            print(f"a {type(value).__name__} could not be shown: {e!r}", file=sys.stderr)
            return {}

    def _represent(self, value: Any) -> dict[str, Any]:
        def ask(method: str, **options: Any) -> Any:
            data = getattr(value, method)(**options) if hasattr(type(value), method) else None
            return data[0] if isinstance(data, tuple) else data  # the rest is metadata

        bundle = {kind: ask(method) for kind, method in _REPRESENTATIONS.items()}
        bundle.update(ask("_repr_mimebundle_", include=None, exclude=None) or {})
        return {kind: data for kind, data in bundle.items() if data is not None}

    def _run_shell(self, command: str) -> None:
        vars(self._module)["_exit_code"] = subprocess.call(command, shell=True)

    def _await(self, coroutine: Any) -> Any:
        """Run a cell with ``await``. The loop runs only meanwhile, so other cells can use ``asyncio.run``."""
        asyncio = importlib.import_module("asyncio")  # most sessions never need it
        self._loop = self._loop or asyncio.new_event_loop()
        task = self._loop.create_task(coroutine)
        try:
            return self._loop.run_until_complete(task)
        finally:
            if task.cancel():  # an interrupted cell must not continue during the next one
                with contextlib.suppress(asyncio.CancelledError):
                    self._loop.run_until_complete(task)

    def _evaluate(self, code: str) -> Any:
        self._count += 1
        name = f"<call {self._count}>"
        linecache.cache[name] = len(code), None, code.splitlines(True), name
        tree = self._parse(code.split("\n"), name)
        last = tree.body.pop() if tree.body and isinstance(tree.body[-1], ast.Expr) else None
        self._execute(tree, name, "exec")
        return last and self._execute(ast.Expression(last.value), name, "eval")

    def _execute(self, tree: Any, name: str, mode: str) -> Any:
        compiled = compile(tree, name, mode, _AWAIT, dont_inherit=True)
        value = eval(compiled, vars(self._module))
        return self._await(value) if compiled.co_flags & _COROUTINE else value

    @staticmethod
    def _parse(lines: list[str], name: str) -> Any:
        """Only a line that Python refuses is taken for a command, so the contents of strings stay as they are."""
        while True:
            try:
                return compile("\n".join(lines), name, "exec", ast.PyCF_ONLY_AST | _AWAIT, dont_inherit=True)
            except SyntaxError as e:
                index = min(e.lineno or 1, len(lines)) - 1
                found = _SHELL_LINE.match(lines[index])
                if not found:
                    if lines[index].lstrip().startswith("%"):
                        e.msg = "this line needs IPython; install it, and begin a new session"
                    raise
            command = found[3] if found[2] == "!" else f"{shlex.quote(sys.executable)} -m {found[3]}"
            lines[index] = f"{found[1]}_yr_shell({command!r})"


class _IPythonCells(Cells):
    """Runs cells with IPython, which prints neither values nor tracebacks here."""

    def __init__(self, module: types.ModuleType) -> None:
        config = importlib.import_module("traitlets.config").Config()
        config.HistoryManager.enabled = False
        shell_class = importlib.import_module("IPython.core.interactiveshell").InteractiveShell
        shell_class.init_virtualenv = shell_class.enable_gui = lambda *_, **__: None
        warnings.filterwarnings("ignore", module="IPython.paths")  # an image's user may have no home
        shell = self._shell = shell_class.instance(config=config, user_module=module, cache_size=0, colors="nocolor")
        super().__init__(module)
        vars(builtins)["display"] = importlib.import_module("IPython.display").display
        shell.automagic = False  # an undefined name such as `time` must be an error
        shell.loop_runner = self._await
        shell.system = lambda command: self._run_shell(shell.var_expand(command, depth=1))
        shell.showtraceback = shell.showsyntaxerror = shell.showindentationerror = lambda *_, **__: None
        shell.display_pub.publish = self._publish
        shell.display_pub.clear_output = lambda *_, **__: self.outputs.clear()
        shell.display_trap.hook = shell.displayhook.fill_exec_result
        png = shell.display_formatter.formatters["image/png"]
        png.for_type_by_name("matplotlib.figure", "Figure", lambda figure: _Charts.represent(figure)["image/png"])
        for name in "exit", "quit":  # IPython's need a terminal or a kernel
            shell.user_ns.pop(name, None)
            shell.builtin_trap.auto_builtins.pop(name, None)

    def _represent(self, value: Any) -> dict[str, Any]:
        return dict(self._shell.display_formatter.format(value, exclude=["text/plain"])[0])

    def _evaluate(self, code: str) -> Any:
        done = self._shell.run_cell(code, store_history=True)
        if done is None:  # an interrupt has ended IPython's own code
            raise KeyboardInterrupt
        done.raise_error()
        return done.result


def open_cells(module: types.ModuleType, ipython: bool) -> Cells:
    """Return what runs the cells of a new session."""
    if ipython and importlib.util.find_spec("IPython"):
        try:
            return _IPythonCells(module)
        except Exception as e:
            print(f"IPython could not start, so the session uses plain Python: {e!r}", file=sys.stderr)
    return Cells(module)


def is_internal(frame: types.FrameType) -> bool:
    """Return whether a frame at the top of a traceback only leads to the cell."""
    package = frame.f_globals.get("__name__", "").partition(".")[0]
    return frame.f_globals is globals() or package in ("IPython", "asyncio")
