//go:build linux && !client

package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// hostGrace is how long a program has between SIGTERM and SIGKILL.
const hostGrace = 30 * time.Second

// ActorHost is a program that uses one of Spawn's SDKs. A port of 0 selects a free port.
type ActorHost struct {
	Command         []string
	Port, ProxyPort int
}

// Run pairs a port of the node with the program's port, runs the program, and returns its exit status.
func (h ActorHost) Run(ctx context.Context, where Where) (int, error) {
	holding, release := context.WithCancel(context.WithoutCancel(ctx)) // the program may call while it ends
	defer release()
	var reserved net.Listener // until the node has chosen its own
	if h.Port == 0 {
		var err error
		if reserved, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return 0, err
		}
		h.Port = reserved.Addr().(*net.TCPAddr).Port
	}
	port, held, err := h.openPort(holding, where)
	if h.ProxyPort = port; reserved != nil {
		_ = reserved.Close()
	}
	if err != nil {
		return 0, err
	}
	go h.reopenPort(holding, where, held)

	program := exec.CommandContext(ctx, h.Command[0], h.Command[1:]...)
	program.Stdin, program.Stdout, program.Stderr = os.Stdin, os.Stdout, os.Stderr
	program.Env = append(os.Environ(),
		"PROXY_HTTP_HOST=127.0.0.1", "SPAWN_PROXY_INTERFACE=127.0.0.1", "USER_FUNCTION_HOST=127.0.0.1",
		fmt.Sprint("PROXY_HTTP_PORT=", port), fmt.Sprint("SPAWN_PROXY_PORT=", port),
		fmt.Sprint("USER_FUNCTION_PORT=", h.Port), fmt.Sprint("SERVER_PORT=", h.Port))
	program.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	program.Cancel, program.WaitDelay = func() error { return program.Process.Signal(syscall.SIGTERM) }, hostGrace
	if err := program.Run(); program.ProcessState == nil {
		return 0, yr.Wrap("start the program", yr.ParamInvalid, err)
	}
	if status := program.ProcessState.Sys().(syscall.WaitStatus); status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	return program.ProcessState.ExitCode(), nil
}

func (h ActorHost) openPort(ctx context.Context, where Where) (int, io.ReadCloser, error) {
	ask := where.Ask
	if socket := os.Getenv("YR_AGENT_SOCKET"); socket != "" && os.Getenv("RUNTIME_FUNC_NAME") != "" { // the command of a service uses its own node
		ask = func() (*client.Client, error) {
			return client.Unix(filepath.Join(filepath.Dir(socket), "api.sock")), nil
		}
	}
	c, err := ask()
	if err != nil {
		return 0, nil, err
	}
	defer c.Close()
	return c.SpawnPort(ctx, h.ProxyPort, h.Port)
}

// reopenPort requests the same port again after each restart of the daemon.
func (h ActorHost) reopenPort(ctx context.Context, where Where, held io.ReadCloser) {
	for ctx.Err() == nil {
		if held != nil {
			_, _ = io.Copy(io.Discard, held)
			_ = held.Close()
		}
		time.Sleep(200 * time.Millisecond)
		_, held, _ = h.openPort(ctx, where)
	}
}
