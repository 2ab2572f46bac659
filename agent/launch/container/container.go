// Package container starts a process in an image, with an OCI runtime from the PATH.
//
// A container's mounts exist only in private namespaces, and all its processes are in one cgroup. Removing that cgroup
// and one directory therefore removes the container, whichever daemon has started it. DESIGN.md has the reasons.
package container

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"yr/agent/launch/cgroup"
	"yr/agent/launch/layer"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

// FirstID is the user and group ID of a container's root.
const FirstID = userns.FirstID

// GVisor is the runtime that has a kernel of its own.
const GVisor = "runsc"

// Spec describes a container. Runtime and WorkDir are set, and a DiskMB of 0 means no limit.
type Spec struct {
	yr.Container
	Dir            string // of the node, for the container's files; it exists
	Layer          layer.Source
	Shared         []yr.Mount // directories of the node that containers can change
	AwaitsStart    bool       // the process needs no network until Start has returned
	ImageRoot      string
	Output         *yr.Mount // where an installer writes; may be nil
	Args, Env      []string
	OOMScore       *int // nil: that of the daemon
	Group          *cgroup.Group
	Input          string
	Stdout, Stderr *os.File `json:"-"`

	Account         Account // runs the process
	Owner           Account // sees the files of the node's user in Shared as its own
	Cards           []Card
	NoNewPrivileges bool
	MemoryMB        int64        // the limit of Group; 0: none
	Subnet          netip.Prefix // a /24; the zero value: one that collides with no route of the node
}

// Runtimes returns those of the allowed runtimes that this process can use, or why there is none.
func Runtimes(allowed []string) ([]string, error) {
	if err := userns.Check(); err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(slices.Clone(allowed), func(name string) bool {
		_, err := exec.LookPath(findTool(name))
		return err != nil
	})
	if len(found) == 0 {
		return nil, fmt.Errorf("none of values.containers.runtimes (%s) is on the node's PATH; "+
			"run `sudo apt-get install runc runsc` or `sudo dnf install crun`", strings.Join(allowed, ", "))
	}
	return found, nil
}

// findTool also looks in /usr/sbin, which is not on an ordinary user's PATH. It returns the name if there is no such tool.
func findTool(name string) string {
	for _, candidate := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	return name
}

// Start runs a container, and returns the process whose end is the container's. That process passes to the nearest
// subreaper. run runs a command to its end on the calling thread.
func Start(ctx context.Context, s *Spec, run func(*exec.Cmd) error) (pid int, err error) {
	if err := s.chooseSubnet(); err != nil {
		return 0, err
	}
	if userns.Rootless() {
		null, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
		if err != nil {
			return 0, err
		}
		defer null.Close()
		return startInHelper.Run(ctx, s, cmp.Or(s.Stdout, null), cmp.Or(s.Stderr, null))
	}
	onDisposableThread(func() { pid, err = s.start(run) })
	return pid, err
}

// start mounts the files and starts the network tool at the same time.
func (s *Spec) start(run func(*exec.Cmd) error) (int, error) {
	err := enterBundle()
	var tool networkTool
	defer tool.release()
	if err == nil {
		err = s.enterNetwork(&tool)
	}
	grouped := background(func() error { return tool.joinGroup(s.Group) })
	if err == nil {
		err = cmp.Or(s.mountAll(), s.mountSystem())
	}
	if err == nil && s.AwaitsStart && s.Runtime != GVisor { // gVisor reads the network's settings when it starts
		pid, err := s.run(run)
		return pid, cmp.Or(err, tool.awaitReady(), grouped())
	}
	if err == nil {
		err = tool.awaitReady()
	}
	if err := cmp.Or(err, grouped()); err != nil {
		return 0, err
	}
	return s.run(run)
}

// background calls f in the node's own namespaces. wait must be called once.
func background(f func() error) (wait func() error) {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return func() error { return <-done }
}

// onDisposableThread calls f on a thread that ends afterward, so f may change the thread's namespaces.
func onDisposableThread(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if unix.Gettid() != os.Getpid() {
			f()
			return
		}
		defer runtime.UnlockOSThread() // the main thread never ends
		onDisposableThread(f)
	}()
	<-done
}

func (s *Spec) run(run func(*exec.Cmd) error) (int, error) {
	if err := s.writeConfig(); err != nil {
		return 0, err
	}
	pidFile := filepath.Join(bundle, "pid")
	cmd := exec.Command(findTool(s.Runtime), "--root", filepath.Join(bundle, "state"))
	if s.Runtime == "runc" { // it still prints why it has failed, without the warnings of its cleanup
		cmd.Args = append(cmd.Args, "--log", filepath.Join(bundle, "runc.log"))
	}
	if s.Runtime == GVisor {
		if userns.Rootless() && s.Group.IsV2() { // runsc would write to the machine's root cgroup
			cmd = s.Group.Command(append(cmd.Args, "--ignore-cgroups"))
		}
		cmd.Args = append(cmd.Args, "--host-uds=open", "--overlay2=none")
		if s.BlockNetwork {
			cmd.Args = append(cmd.Args, "--network=none")
		}
	}
	cmd.Args = append(cmd.Args, "run", "--detach", "--bundle", bundle, "--pid-file", pidFile, "yr-"+filepath.Base(s.Dir))
	cmd.Env, cmd.Dir = []string{"PATH=" + os.Getenv("PATH")}, "/"
	cmd.Stdout, cmd.Stderr = s.Stdout, s.Stderr
	if s.Input != "" {
		path := filepath.Join(bundle, "input")
		unwritten := os.WriteFile(path, []byte(s.Input), 0o600)
		input, err := os.Open(path)
		if err := cmp.Or(unwritten, err); err != nil {
			return 0, errors.Join(err, input.Close())
		}
		defer input.Close()
		cmd.Stdin = input
	}
	if err := run(cmd); err != nil {
		return 0, fmt.Errorf("%s: %w", s.Runtime, err)
	}
	text, err := os.ReadFile(pidFile)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(bytes.TrimSpace(text)))
}
