"""A Go program is its own worker in an image that has nothing of it."""

import os
import subprocess
from pathlib import Path

import pytest
from container_lab import Node

pytestmark = pytest.mark.long
PROGRAM = """package main

import ("context"; "fmt"; "os"; "yr/sdk/go/yr")

func Where(context.Context) (string, error) { return os.Getenv("YR_CONTAINER_RUNTIME"), nil }

func main() {
    yr.Register(Where)
    yr.Main(func() {
        ctx, env := context.Background(), map[string]any{"image": os.Args[1]}
        client, _ := yr.Open(ctx, yr.Options{})
        fmt.Println(yr.Func0(client, Where, yr.InvokeOptions{RuntimeEnv: env}).Call(ctx).Get(ctx))
    })
}"""


def test_the_executable_is_mounted(node: Node, busybox: str, tmp_path: Path) -> None:
    (tmp_path / "main.go").write_text(PROGRAM)
    env = {**os.environ, "YR_AGENT_SOCKET": node.socket, "CGO_ENABLED": "0"}
    command = ["go", "run", "-trimpath", str(tmp_path / "main.go"), busybox]
    assert (
        subprocess.check_output(command, cwd=Path(__file__).parent, env=env, text=True, timeout=600) == "runc <nil>\n"
    )
