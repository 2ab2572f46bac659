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
)

// NetworkTool gives containers outbound access.
const NetworkTool = "slirp4netns"

const (
	// networkID is the user of NetworkTool. It must not be root, whose connections the node's ports trust.
	networkID      = FirstID - 1
	networkTimeout = 30 * time.Second
	hostname       = "yr"
)

var etcFiles = map[string]string{
	"resolv.conf": "nameserver 10.0.2.3\n", // NetworkTool forwards this address to the node's resolver
	"hosts":       "127.0.0.1 localhost " + hostname + "\n::1 localhost\n",
}

// enterNetwork moves the calling thread into a new network namespace.
func (s *Spec) enterNetwork() (err error) {
	if s.BlockNetwork {
		err = enterLoopbackOnly()
	} else {
		err = s.enterWithOutbound()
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
func (s *Spec) enterWithOutbound() error {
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
	defer func() {
		_ = holder.Process.Kill()
		_ = holder.Wait()
	}()
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", holder.Process.Pid))
	if err != nil {
		return err
	}
	defer namespace.Close()
	if err := s.startNetworkTool(holder.Process.Pid, namespace); err != nil {
		return fmt.Errorf("%s: %w", NetworkTool, err)
	}
	return os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET))
}

func (s *Spec) startNetworkTool(holder int, namespace *os.File) error {
	// The machine's device file may be for root only, so this mount namespace gets one for the tool's user.
	const tun, tunDevice = "/dev/net/tun", 10<<8 | 200
	if err := mount("tmpfs", filepath.Dir(tun), "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	if err := cmp.Or(unix.Mknod(tun, unix.S_IFCHR|0o600, tunDevice), os.Chown(tun, networkID, networkID)); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(bundle, "network.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	ready, signal, err := os.Pipe()
	if err != nil {
		return err
	}
	defer ready.Close()
	cmd := exec.Command("nsenter", "--user", "--target", strconv.Itoa(holder), NetworkTool, "--configure", "--mtu=65520",
		"--disable-host-loopback", "--enable-sandbox", "--enable-seccomp", "--ready-fd=3", "--netns-type=path", "/proc/self/fd/4", "tap0")
	cmd.Env, cmd.Dir, cmd.Stderr, cmd.ExtraFiles = []string{"PATH=" + os.Getenv("PATH")}, "/", log, []*os.File{signal, namespace}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // the launcher reaps children in other sessions
	if err := cmp.Or(cmd.Start(), signal.Close()); err != nil {
		return err
	}
	defer func() { _ = cmd.Process.Release() }()
	if err := s.Group.Add(cmd.Process.Pid); err != nil {
		return errors.Join(err, cmd.Process.Kill())
	}
	_ = ready.SetReadDeadline(time.Now().Add(networkTimeout))
	if _, err := ready.Read(make([]byte, 1)); err != nil {
		output, _ := os.ReadFile(log.Name())
		return fmt.Errorf("it did not start (%w): %s", err, bytes.TrimSpace(output))
	}
	return nil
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
