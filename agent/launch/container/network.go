package container

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/agent/launch/cgroup"
)

// NetworkTool gives containers outbound access.
const NetworkTool = "slirp4netns"

const (
	// networkID is the user of NetworkTool. It must not be root, whose connections the node's ports trust.
	networkID      = FirstID - 1
	networkTimeout = 30 * time.Second
	networkLog     = bundle + "/network.log"
	hostname       = "yr"
)

var etcFiles = map[string]string{
	"resolv.conf": "nameserver 10.0.2.3\n", // NetworkTool forwards this address to the node's resolver
	"hosts":       "127.0.0.1 localhost " + hostname + "\n::1 localhost\n",
}

// networkTool is a NetworkTool that is starting. The zero value stands for a blocked network.
type networkTool struct {
	holder  *exec.Cmd // keeps the user namespace until the tool has entered it
	process *os.Process
	ready   *os.File
}

// enterNetwork moves the calling thread into a new network namespace.
func (s *Spec) enterNetwork(tool *networkTool) (err error) {
	if s.BlockNetwork {
		err = enterLoopbackOnly()
	} else {
		err = tool.enterWithOutbound()
	}
	if err != nil {
		return err
	}
	// The container has no capability over this namespace, and servers still expect to bind port 80.
	return os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0)
}

func enterLoopbackOnly() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	request, _ := unix.NewIfreq("lo") // fails only for a long name
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request)
}

// enterWithOutbound has a short-lived process create the network namespace together with a user namespace. In that user
// namespace, NetworkTool can configure the network without any right on the node.
func (t *networkTool) enterWithOutbound() error {
	if _, err := exec.LookPath(NetworkTool); err != nil {
		return errors.New("outbound network access needs " + NetworkTool + " on the node; install it, or block the container's network")
	}
	ids := []syscall.SysProcIDMap{{HostID: networkID, Size: 1}}
	holder := exec.Command("sleep", "600")
	holder.Env = []string{}
	holder.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWUSER | unix.CLONE_NEWNET, UidMappings: ids, GidMappings: ids, GidMappingsEnableSetgroups: true,
		Credential: &syscall.Credential{}, Pdeathsig: unix.SIGKILL,
	}
	if err := holder.Start(); err != nil {
		return err
	}
	t.holder = holder
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", holder.Process.Pid))
	if err != nil {
		return err
	}
	defer namespace.Close()
	if err := t.start(holder.Process.Pid, namespace); err != nil {
		return fmt.Errorf("%s: %w", NetworkTool, err)
	}
	return os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET))
}

func (t *networkTool) start(holder int, namespace *os.File) error {
	// The machine's device file may be for root only, so this mount namespace gets one for the tool's user.
	const tun, tunDevice = "/dev/net/tun", 10<<8 | 200
	if err := mount("tmpfs", filepath.Dir(tun), "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	if err := cmp.Or(unix.Mknod(tun, unix.S_IFCHR|0o600, tunDevice), os.Chown(tun, networkID, networkID)); err != nil {
		return err
	}
	log, err := os.Create(networkLog)
	if err != nil {
		return err
	}
	defer log.Close()
	ready, signal, err := os.Pipe()
	if err != nil {
		return err
	}
	t.ready = ready
	cmd := exec.Command("nsenter", "--user", "--target", strconv.Itoa(holder), NetworkTool, "--configure", "--mtu=65520",
		"--disable-host-loopback", "--enable-sandbox", "--enable-seccomp", "--ready-fd=3", "--netns-type=path", "/proc/self/fd/4", "tap0")
	cmd.Env, cmd.Dir, cmd.Stderr, cmd.ExtraFiles = []string{"PATH=" + os.Getenv("PATH")}, "/", log, []*os.File{signal, namespace}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // the launcher reaps children in other sessions
	err = cmp.Or(cmd.Start(), signal.Close())
	t.process = cmd.Process
	return err
}

// joinGroup makes the tool end with its container.
func (t *networkTool) joinGroup(g *cgroup.Group) error {
	if t.process == nil {
		return nil
	}
	if err := g.Add(t.process.Pid); err != nil {
		return errors.Join(err, t.process.Kill())
	}
	return nil
}

func (t *networkTool) awaitReady() error {
	if t.process == nil {
		return nil
	}
	_ = t.ready.SetReadDeadline(time.Now().Add(networkTimeout))
	if _, err := t.ready.Read(make([]byte, 1)); err != nil {
		output, _ := os.ReadFile(networkLog)
		return fmt.Errorf("%s did not start (%w): %s", NetworkTool, err, bytes.TrimSpace(output))
	}
	return nil
}

// release frees what the start has needed. The tool keeps running.
func (t *networkTool) release() {
	if t.holder != nil {
		_ = t.holder.Process.Kill()
		_ = t.holder.Wait()
	}
	if t.process != nil {
		_ = t.process.Release()
	}
	_ = t.ready.Close() // it may be nil
}

// Dial connects to an address in the network namespace of a container's process. The address must need no lookup.
func Dial(ctx context.Context, pid int, network, address string) (conn net.Conn, err error) {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return nil, err
	}
	defer namespace.Close()
	onDisposableThread(func() {
		if err = os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)); err == nil {
			conn, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, address) // without a fallback, on this thread
		}
	})
	return conn, err
}
