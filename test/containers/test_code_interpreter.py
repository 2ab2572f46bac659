"""``yr.sandbox`` as a code interpreter, and directories that containers write to."""

import os
import pickle
import re
from pathlib import Path

import httpx
import pytest
import yr
from container_lab import busybox_layer, until
from yr_sandbox import Sandbox

pytestmark = pytest.mark.usefixtures("driver")


@pytest.fixture(params=["runc", "plain", pytest.param("runsc", marks=pytest.mark.long)])
def box(request, python, driver):
    options = {} if request.param == "plain" else {"image": python, "runtime": request.param, "block_network": True}
    return yr.sandbox.Sandbox(**options)


def is_alive(box, pid):
    return box.exec(f"grep -v ') Z' /proc/{pid}/stat")["returncode"] == 0


def test_output_arrives_while_the_command_runs(box):
    command = r"printf 'a\303'; until [ -e go ]; do sleep 0.05; done; printf '\244'; echo $X >&2; exit 3"
    done = box.exec(command, env={"X": "x"}, timeout=60, on_stdout=lambda _: box.write_file("go", ""))
    assert done == {"returncode": 3, "stdout": "aä", "stderr": "x\n"}
    assert "timed out" in box.exec("sleep 600", timeout=0.1, on_stdout=print)["stderr"]

    def give_up(text):
        raise LookupError(int(text))

    server = int(box.exec("setsid sleep 600 >/dev/null 2>&1 & echo $!")["stdout"])
    with pytest.raises(LookupError) as raised:
        box.exec("(env -i setsid sh -c 'echo $$; exec sleep 600' &); sleep 600", on_stdout=give_up)
    until(lambda: not is_alive(box, raised.value.args[0]))
    assert is_alive(box, server)

    box.filesystem.make_dir("a/b")
    box.filesystem.rename("go", "a/b/moved")
    assert [box.filesystem.exists(path) for path in ("go", "a/b/moved")] == [False, True]
    box.filesystem.remove("a")
    assert box.list_files() == {"items": []}


def test_a_command_without_input_reads_no_pipe(box):
    for options in {}, {"on_stdout": print}:
        assert box.exec("test -c /proc/self/fd/0 && cat", **options)["returncode"] == 0


def test_copies_keep_links_and_executable_bits(box, tmp_path):
    box.exec("""mkdir -p env/lib; echo 'echo ran' > tool; chmod 750 tool; cp -p tool env/lib; ln -s lib env/lib64
        ln -s "$PWD/tool" env/outer; touch -d @1000000000 env/lib/tool""")
    for _ in range(2):
        box.filesystem.copy_to_local("env", tmp_path)
        box.filesystem.copy_from_local(tmp_path / "env", "back/")
    assert box.exec("cd back/env; readlink lib64; readlink outer; lib64/tool; ./outer")["stdout"] == "lib\nran\nran\n"

    box.exec("ln -s ../absent env/dangling")
    with pytest.raises(RuntimeError, match="verbatim=True"):
        box.filesystem.copy_to_local("env", tmp_path)
    box.filesystem.copy_to_local("env/.", tmp_path / "env", verbatim=True)
    box.filesystem.copy_from_local(tmp_path / "env", "same", verbatim=True)
    assert box.exec("readlink same/dangling; stat -c '%a %Y' same/lib/tool")["stdout"] == "../absent\n750 1000000000\n"

    box.exec("rm env/dangling; echo file > env/dangling")
    box.filesystem.copy_to_local("env", tmp_path)
    assert os.listdir(tmp_path) == ["env"], "nothing was written through the link"


def test_commands_can_run_in_the_images_directory(registry):
    image = registry.push("with-workdir", busybox_layer(), WorkingDir="/app")
    box = yr.sandbox.Sandbox(image=image, image_workdir=True, block_network=True)
    assert box.exec("pwd")["stdout"] == yr.sandbox.connect(box.instance_id).exec("pwd")["stdout"] == "/app\n"


def test_a_python_session_keeps_its_variables(box):
    box.write_file("socket.py", "raise SystemExit('the session must not import this')")
    box.write_file("helper.py", "ANSWER = 42")
    first = box.run_code("import os, helper\nx = helper.ANSWER\nprint('a\\0', end='')\nos.system('echo b >&2')\nx")
    assert first == {"stdout": "a\0", "stderr": "b\n", "result": "42", "error": None, "new_session": True}
    assert re.search(r"1 / 0\n.*ZeroDivisionError", box.run_code("x += 1\n1 / 0")["error"], re.S)
    assert "SyntaxError" in box.run_code("if")["error"]
    assert box.run_code(f"x, len('{'y' * 600_000}')")["result"] == "(43, 600000)"
    assert "NameError" in box.run_code("x", session="other")["error"]
    assert "variables are lost" in box.run_code("os._exit(1)")["error"]
    assert box.run_code("")["new_session"]


@pytest.mark.long
def test_a_timeout_interrupts_code_and_kills_its_processes(python):
    box = yr.sandbox.Sandbox(image=python)
    box.run_code("import signal, subprocess, time; x = 1")
    late = box.run_code("subprocess.Popen(['sleep', '601'], start_new_session=True); time.sleep(600)", timeout=1)
    assert "keeps its variables" in late["error"]
    assert "sleep 601" not in box.exec("ps -o args")["stdout"]
    assert box.run_code("signal.signal(signal.SIGINT, signal.SIG_IGN); x")["result"] == "1"
    assert "variables are lost" in box.run_code("time.sleep(600)", timeout=0.5)["error"]


def test_only_detached_and_paused_sandboxes_outlive_their_program(python):
    owned, paused = yr.sandbox.Sandbox(image=python), yr.sandbox.Sandbox(image=python, name="paused")
    yr.sandbox.Sandbox(image=python, name="detached", detached=True).run_code("x = 7")
    pickle.loads(pickle.dumps(paused)).write_file("notes", "kept")
    paused.pause()
    assert paused.status()["state"] == "paused"
    reopened = yr.sandbox.Sandbox(image=python, name="paused")
    yr.finalize()
    yr.init()
    with pytest.raises(RuntimeError, match="there is no sandbox"):
        yr.sandbox.connect(owned.instance_id)
    assert yr.sandbox.connect(reopened.instance_id).read_file("notes") == b"kept"
    with pytest.raises(FileNotFoundError, match="absent"):
        paused.read_file("absent")
    assert yr.sandbox.connect("detached").run_code("x")["result"] == "7"
    for name in "paused", "detached":
        yr.sandbox.connect(name).terminate()
    assert paused.status()["state"] == "deleted"


def test_jobs_and_sandboxes_write_to_allowed_directories(node, home, python):
    def mounted(source, writable=True):
        return yr.sandbox.Sandbox(image=python, mounts=[{"source": source, "target": "/out", "writable": writable}])

    out = home / "results" / "run-1"
    node.yr("job", "submit", "--image", python, "--mount", f"{out}:/out:rw", "--", "echo job > /out/log")
    assert mounted(out).exec(f"echo box >> /out/log; ln -s {home}/public /out/link")["stderr"] == ""
    assert (out / "log").read_text() == "job\nbox\n"
    assert "Read-only" in mounted(out, False).exec("rm /out/log")["stderr"]
    for source, writable, message in [
        (home / "public", True, "writable_dirs"),
        (home / "results" / ".." / "public", True, "writable_dirs"),
        (home / "results", True, "chmod"),
        (out / "link", True, "escapes"),
        (out / "link", False, "symbolic links"),
    ]:
        with pytest.raises(RuntimeError, match=message):
            mounted(source, writable)


ECHO = """
import http.server, os
class Echo(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(302)
        self.send_header("Location", "/login")
        self.send_header("Set-Cookie", "a=2")
        self.end_headers()
        self.wfile.write(f"{self.requestline}\\n{self.headers}".encode())
server = http.server.HTTPServer(("127.0.0.1", 80), Echo)
os.fork() or server.serve_forever()
"""


def test_a_published_port_gets_the_request_unchanged(client, python):
    with Sandbox(python, runtime="runc", memory=256, port_forwardings=[80]) as box:
        box.files.write("/echo.py", ECHO)
        assert box.commands.run("python3 /echo.py").exit_code == 0
        target, token = "/a%2Fb//c?z=1&a&tenant=x&local=1&q=a%20b;c&token=own", box.get_port_auth_headers()["X-Auth"]
        url, headers = box.get_port_url(80) + target, {"X-Auth": token, "Authorization": "Own 1", "Cookie": "a=1"}
        response = httpx.get(url, headers=headers)
        assert {f"GET {target} HTTP/1.1", "Authorization: Own 1", "Cookie: a=1"} <= set(response.text.splitlines())
        assert (response.headers["Location"], response.headers["Set-Cookie"]) == (f"/{box.id}/80/login", "a=2")
        browser = httpx.get(f"{url}&token={token}", headers={"Cookie": "a=1"})
        assert browser.text.startswith(f"GET {target} ")
        assert "Cookie" not in browser.text
        assert "Set-Cookie" not in browser.headers
        assert token not in response.text + browser.text + httpx.get(url, headers=box.get_port_auth_headers()).text


@pytest.mark.long
def test_the_manuals_interpreter(python, capsys):
    yr.finalize()
    page = (Path(__file__).parents[2] / "docs" / "sandboxes.md").read_text()
    section = page.partition("\n## Build a code interpreter\n")[2].partition("\n## ")[0]
    exec("".join(re.findall(r"```python\n(.*?)```", section, re.S)).replace("python:3.12-slim", python), {})
    assert capsys.readouterr().out.split() == ["42", "1", "2", "3", "paused", "42"]
