"""Three nodes that share no files of programs, and the programs of the folder `behaviors` on them."""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading

from node import BRIEF_JVM, ROOT, TIMEOUT, YR, Node
from peers import CLASS_PATH, CPP_SDK, HERE

LANGUAGES = ["python", "java", "cpp", "go"]
UNSHARE = ["unshare", "--mount", *([] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"])]


def patch(path, old, new):
    """Replaces bytes in the files at or below a path, as another build would."""
    files = [file for file in [path, *path.rglob("*")] if file.is_file() and old in file.read_bytes()]
    assert files, f"{path} has no {old}"
    for file in files:
        content = file.read_bytes().replace(old, new)
        file.unlink()  # a running program keeps its file
        file.write_bytes(content)
        file.chmod(0o755)


class Machines(contextlib.ExitStack):
    """The node `home` sees the programs' folder, `stale` has an older build there, and `bare` has nothing."""

    def __init__(self, root):
        super().__init__()
        self.root = root
        self.nodes = {}

    def start(self, place):
        """Starts a node whose workers know their place, and that has a resource of that name."""
        (self.root / place).mkdir()
        sdks = {"YR_CPP_SDK": str(CPP_SDK), "YR_JAVA_RUNTIME": str(CLASS_PATH)}
        node = self.enter_context(Node(self.root / f"{place}.node", PLACE=place, **sdks))
        node.prefix.mkdir()
        mount = 'mount --bind "$0" "$1" && shift && exec "$@"'
        if place != "home":
            node.command = [*UNSHARE, "sh", "-c", mount, self.root / place, self.root / "home", YR]
        resources = json.dumps(json.dumps({place: 20}))  # it also limits the number of workers
        option = f"-sfunction_agent.args.custom_resources={resources}"
        self.nodes[place] = node.start(option, cpu=64000, memory=64000, join=self.nodes.get("home"))

    def install(self, language):
        """Returns a new folder with a program, of which `stale` has an older build."""
        built = HERE / "behaviors" if language == "python" else ROOT / "build" / "behaviors"
        name = f"{language} {len(os.listdir(self.root / 'home'))}"
        for place in "home", "stale":
            shutil.copytree(built / language, self.root / place / name)
        patch(self.root / "stale" / name, b"build-new", b"build-old")
        return self.root / "home" / name

    def log_tails(self):
        """Returns the last lines that each node has logged about its workers and peers, for a failed assertion."""
        return "\n".join(
            f"{place}: {line}"
            for place, node in self.nodes.items()
            for log in node.prefix.glob("2*/logs/*-function_proxy.log")
            for line in log.read_text().splitlines()[-6:]
        )

    def from_afar(self):
        """Returns the variables of a program that connects over TCP, to a node without its files."""
        return {"YR_SERVER_ADDRESS": f"http://{self.nodes['bare'].address}", "YR_TOKEN": self.nodes["home"].token}

    def run(self, argv, cwd=None, **variables):
        env = {"YR_EDITION": os.environ["YR_EDITION"], **self.nodes["home"].env, **variables}
        return Program(argv, env, cwd or self.nodes["home"].prefix)


def command(language, folder):
    return {
        "python": [sys.executable, folder / "main.py"],
        "java": ["java", *BRIEF_JVM, "-cp", f"{CLASS_PATH}:{folder}", "Main"],
        "cpp": [folder / "main", f"--codePath={folder}"],
        "go": [folder / "main"],
    }[language]


class Program:
    """A running program. It answers each line of its input with a line that begins with an equals sign."""

    def __init__(self, argv, env, cwd):
        self.stderr = tempfile.TemporaryFile("a+")  # noqa: SIM115 - __exit__ closes it
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": self.stderr}
        self.process = subprocess.Popen(argv, env=env, cwd=cwd, text=True, **streams)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        try:
            self.process.communicate(timeout=TIMEOUT)
        finally:
            self.process.kill()
            self.stderr.close()

    def errors(self):
        self.stderr.seek(0)
        return self.stderr.read()

    def __call__(self, *words):
        """Returns the answer to a command, or the standard error of a program that has ended."""
        watchdog = threading.Timer(TIMEOUT, self.process.kill)
        watchdog.start()
        with contextlib.suppress(BrokenPipeError):
            print(*words, file=self.process.stdin, flush=True)
        answer = next((line[1:].strip() for line in self.process.stdout if line.startswith("=")), None)
        watchdog.cancel()
        return f"ended: {self.errors()}" if answer is None else answer
