package session

// A cluster that a program starts for itself.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"yr/pkg/yr"
)

const temporaryStartTimeout, temporaryStopTimeout = 30 * time.Second, 10 * time.Second

// temporary is the cluster that all sessions of this process share. It also ends if the process does.
var temporary struct {
	mu     sync.Mutex
	socket string // empty while none runs
	stop   func()
}

// localOrTemporary returns the node of this machine, or else that of a temporary cluster.
func localOrTemporary(ctx context.Context) (Node, error) {
	temporary.mu.Lock()
	defer temporary.mu.Unlock()
	if _, err := current(); err != nil && temporary.socket == "" {
		if err := startTemporary(ctx); err != nil {
			return nil, yr.E(op, yr.InitConnection, "no cluster runs on this machine, and a temporary one did not start "+
				"(%v); start one with `yr start --master`, or name its address", err)
		}
	}
	return &Local{Socket: temporary.socket}, nil
}

func startTemporary(ctx context.Context) error {
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	cmd := exec.CommandContext(running, "yr", "start", "--master", "--block", "true", "--temporary",
		"--owner-pid", strconv.Itoa(os.Getpid()), "-o", "json")
	var messages strings.Builder
	cmd.Stderr, cmd.SysProcAttr = &messages, &syscall.SysProcAttr{Setsid: true} // Ctrl-C reaches only the program.
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, temporaryStopTimeout
	var started struct {
		Socket string `json:"socket"`
		Folder string `json:"deploy"`
	}
	stop := func() {
		cancel()
		_, _ = cmd.Wait(), os.RemoveAll(started.Folder)
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		fmt.Fprintln(os.Stderr, "yr: there is no cluster on this machine, starting a temporary one that ends with this program")
		defer time.AfterFunc(temporaryStartTimeout, cancel).Stop()
		defer context.AfterFunc(ctx, cancel)()
		err = json.NewDecoder(output).Decode(&started)
	}
	if err != nil || started.Socket == "" {
		stop()
		return errors.Join(err, errors.New(strings.TrimSpace(messages.String())))
	}
	temporary.socket, temporary.stop = started.Socket, stop
	return nil
}

// StopTemporary ends the temporary cluster of this process, if it has one, and waits for that.
func StopTemporary() {
	temporary.mu.Lock()
	defer temporary.mu.Unlock()
	if temporary.socket != "" {
		temporary.stop()
		temporary.socket = ""
	}
}
