"""``python -m yr.ray``: runs a program as ``python`` does, with ``import ray`` served by yr."""

from __future__ import annotations

import builtins
import os
import runpy
import sys
from types import ModuleType

from yr.ray._importer import install

_USAGE = 'usage: python -m yr.ray (PROGRAM | -m MODULE | -c CODE) [ARG...]\n       eval "$(python -m yr.ray --env)"'
_EXIT_USAGE = 2


def main(args: list[str]) -> int:
    """Run the program that the arguments name, and return the exit code."""
    if args[:1] in (["-h"], ["--help"]):
        print(_USAGE)
        return 0
    if args == ["--env"]:
        from yr.ray._launch.commands import shell_lines

        print(shell_lines())
        return 0
    if not args or (args[0].startswith("-") and (args[0] not in ("-m", "-c") or len(args) < 2)):
        print(_USAGE, file=sys.stderr)
        return _EXIT_USAGE
    install()
    if args[0] == "-m":
        sys.argv[:] = args[1:]
        runpy.run_module(args[1], run_name="__main__", alter_sys=True)
    elif args[0] == "-c":
        sys.argv[:] = ["-c", *args[2:]]
        _run(args[1], None)
    else:
        try:
            with open(args[0], "rb") as file:
                source = file.read()
        except OSError as e:
            print(f"yr.ray: cannot read the program {args[0]}: {e.strerror}", file=sys.stderr)
            return _EXIT_USAGE
        sys.argv[:] = args
        if sys.path[0] == os.getcwd():  # added by `python -m`, unless -P or -I was given
            sys.path[0] = os.path.dirname(os.path.realpath(args[0]))
        _run(source, os.path.abspath(args[0]))
    return 0


def _run(source: str | bytes, path: str | None) -> None:
    """Run code in a new ``__main__``. Unlike that of runpy, the module stays for threads and exit handlers."""
    module = sys.modules["__main__"] = ModuleType("__main__")
    vars(module)["__builtins__"] = builtins
    if path:
        module.__file__ = path
    exec(compile(source, path or "<string>", "exec", dont_inherit=True), vars(module))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
