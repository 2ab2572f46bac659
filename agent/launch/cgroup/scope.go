package cgroup

// How a daemon gets a v2 cgroup of its own from systemd (https://systemd.io/CGROUP_DELEGATION).
//
// Only the daemon moves. Its parent stays in the login session, which therefore keeps the user's systemd running after
// the user has logged out.

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/cgroups"
	"golang.org/x/sys/unix"

	"yr/pkg/retry"
)

const (
	scopeTimeout = 20 * time.Second
	scopePoll    = 5 * time.Millisecond
	// scopeAttempts and scopeRetry cover the time in which systemd removes the empty scope of the previous daemon.
	scopeAttempts = 10
	scopeRetry    = 200 * time.Millisecond
)

func hasSystemd() bool { return cgroups.PathExists("/run/systemd/system") }

// ownDir returns the v2 cgroup of this process, or the parent if that cgroup is a node's leaf.
func ownDir() string {
	own, _ := cgroups.ParseCgroupFile("/proc/self/cgroup") // Claim reports the error
	return filepath.Join(mountPoint, strings.TrimSuffix(own[""], "/"+nodeLeaf))
}

// claimV2 makes sure that this process is in a cgroup that it may divide. Without systemd, that is the current one.
func claimV2(scope string) error {
	dir := ownDir()
	switch {
	case groupName.MatchString(filepath.Base(dir)):
		return fmt.Errorf("the node runs in %s, the cgroup of another node's worker; start it from a shell", dir)
	case !hasSystemd(), isDelegated(dir):
		return nil
	case isLogin(dir) && !hasLimits(dir):
		return enterScope(scope)
	case isAlone(dir) && unix.Access(dir, unix.W_OK) == nil: // systemd before 251 does not mark all delegated cgroups
		return nil
	}
	return fmt.Errorf("the node must not leave %s, which is not delegated to it; set Delegate=yes in that unit, "+
		"or run `systemd-run %s --scope -p Delegate=yes yr start ...`", filepath.Base(dir), managerOption())
}

// isLogin reports whether a cgroup is that of a login or a terminal. A node that left a service or a batch job would
// escape its limits and outlive it.
func isLogin(dir string) bool {
	name := filepath.Base(dir)
	return dir == mountPoint || strings.HasSuffix(name, ".scope") || strings.HasPrefix(name, "app-")
}

func hasLimits(dir string) bool {
	for _, file := range []string{"memory.max", "memory.high", "cpu.max"} {
		if limit, err := os.ReadFile(filepath.Join(dir, file)); err == nil && !bytes.HasPrefix(limit, []byte("max")) {
			return true
		}
	}
	return false
}

func isDelegated(dir string) bool {
	for _, name := range []string{"user.delegate", "trusted.delegate"} {
		if _, err := unix.Getxattr(dir, name, nil); err == nil {
			return unix.Access(dir, unix.W_OK) == nil
		}
	}
	return false
}

// isAlone reports whether all processes of a cgroup run this binary.
func isAlone(dir string) bool {
	pids, err := cgroups.GetPids(dir)
	self, _ := os.Readlink("/proc/self/exe")
	for _, pid := range pids {
		if program, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); program != self {
			return false
		}
	}
	return err == nil
}

func managerOption() string {
	if os.Geteuid() == 0 {
		return "--system"
	}
	return "--user"
}

// enterScope moves this process into a delegated scope. After a crash, the scope still has the node's workers.
func enterScope(scope string) error {
	ctx, cancel := context.WithTimeout(context.Background(), scopeTimeout)
	defer cancel()
	err := requestScope(ctx, scope)
	for err == nil && filepath.Base(ownDir()) != scope {
		if !retry.Sleep(ctx, scopePoll) {
			err = ctx.Err()
		}
	}
	switch {
	case err == nil:
		return nil
	case os.Geteuid() == 0:
		return fmt.Errorf("systemd gave the node no scope (%w); run `apt-get install dbus`, or use yuanrong.service", err)
	}
	return fmt.Errorf("the user's systemd gave the node no scope (%w); run `sudo apt-get install dbus-user-session`, "+
		"and log in as this user, without su", err)
}

func requestScope(ctx context.Context, scope string) error {
	pid := strconv.Itoa(os.Getpid())
	for attempt := 1; ; attempt++ {
		err := callSystemd(ctx, "StartTransientUnit", "ssa(sv)a(sa(sv))", scope, "fail", "5",
			"Description", "s", "yr node",
			"PIDs", "au", "1", pid,
			"Delegate", "b", "true",
			"TasksMax", "t", "18446744073709551615", // no limit
			"CollectMode", "s", "inactive-or-failed",
			"0")
		if err == nil || !strings.Contains(err.Error(), scope) { // the name is in the error if the scope exists
			return err
		}
		err = callSystemd(ctx, "AttachProcessesToUnit", "ssau", scope, "/"+nodeLeaf, "1", pid)
		if err == nil || attempt == scopeAttempts || !retry.Sleep(ctx, scopeRetry) {
			return err
		}
	}
}

func callSystemd(ctx context.Context, call ...string) error {
	cmd := exec.CommandContext(ctx, "busctl", managerOption(), "call",
		"org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")
	cmd.Args = append(cmd.Args, call...)
	cmd.Env = []string{"XDG_RUNTIME_DIR=/run/user/" + strconv.Itoa(os.Geteuid())}
	output, err := cmd.CombinedOutput()
	if err != nil && len(output) > 0 {
		return fmt.Errorf("%s", bytes.TrimSpace(output))
	}
	return err
}
