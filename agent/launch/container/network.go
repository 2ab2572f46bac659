package container

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/agent/launch/cgroup"
	"yr/pkg/userns"
)

// The tools that give containers outbound access. The first that is installed is used.
const (
	slirp = "slirp4netns"
	pasta = "pasta"
)

const (
	networkTimeout = 30 * time.Second
	networkLog     = bundle + "/network.log"
	namespaceFile  = bundle + "/netns"
	hostname       = "yr"
)

// networkTool is slirp4netns or pasta while it starts. The zero value stands for a blocked network.
type networkTool struct {
	name    string
	holder  *exec.Cmd // keeps the user namespace until the tool has entered it
	process *os.Process
	ready   *os.File
	gate    io.Closer // the tool starts when this is closed; nil: at once
}

// enterNetwork moves the calling thread into a new network namespace.
func (s *Spec) enterNetwork(tool *networkTool) (err error) {
	if s.BlockNetwork {
		err = enterLoopbackOnly()
	} else {
		err = tool.enterWithOutbound(s)
	}
	if err != nil {
		return err
	}
	// The container has no capability over this namespace, and still expects to bind port 80 and to ping.
	return errors.Join(
		os.WriteFile("/proc/sys/net/ipv4/ip_unprivileged_port_start", []byte("0"), 0),
		os.WriteFile("/proc/sys/net/ipv4/ping_group_range", fmt.Append(nil, FirstID, FirstID+userns.IDs()-1), 0))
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
// namespace, the tool can configure the network without any right on the node.
func (t *networkTool) enterWithOutbound(s *Spec) error {
	for _, name := range []string{pasta, slirp} {
		if _, err := exec.LookPath(name); err == nil {
			t.name = name
		}
	}
	if t.name == "" {
		return errors.New("outbound network access needs slirp4netns or pasta on the node; " +
			"run `sudo apt-get install slirp4netns` or `sudo dnf install passt`, or block the container's network")
	}
	ids := []syscall.SysProcIDMap{{HostID: userns.NetworkID(), Size: 1}}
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
	if err := t.start(s, namespace); err != nil {
		return fmt.Errorf("%s: %w", t.name, err)
	}
	return os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET))
}

// provideTun makes sure that the tool's user can open the device. The machine's device file may be for root only.
func provideTun() error {
	const tun, tunDevice = "/dev/net/tun", 10<<8 | 200
	if userns.Rootless() {
		if info, err := os.Stat(tun); err != nil || info.Mode()&0o006 != 0o006 {
			return errors.New("ordinary users cannot open " + tun + "; run `sudo modprobe tun && sudo chmod 666 " + tun + "`")
		}
		return nil
	}
	if err := mount("tmpfs", filepath.Dir(tun), "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	return cmp.Or(unix.Mknod(tun, unix.S_IFCHR|0o600, tunDevice), os.Chown(tun, userns.NetworkID(), userns.NetworkID()))
}

// command returns a tool that does not forward to the node's loopback, and writes to ready when the network works.
func (t *networkTool) command(s *Spec, ready *os.File) *exec.Cmd {
	// The shell waits for the end of its input. The daemon ignores SIGPIPE, and pasta expects the default.
	cmd := exec.Command("sh", "-c", `read _; exec "$@"`, "sh", "nsenter", "--user", "--target", strconv.Itoa(t.holder.Process.Pid))
	if t.name == slirp {
		cmd.Args = append(cmd.Args, slirp, "--configure", "--mtu=65520", "--cidr="+s.Subnet.String(),
			"--disable-host-loopback", "--enable-sandbox", "--enable-seccomp",
			"--ready-fd=3", "--netns-type=path", namespaceFile, "tap0")
		cmd.ExtraFiles = []*os.File{ready}
	} else {
		cmd.Args = append(cmd.Args, "env", "--default-signal=PIPE", pasta, "--foreground", "--quiet", "--runas=0",
			"--config-net", "--ipv4-only", "--ns-ifname=tap0", "--address="+s.address(containerHost), "--netmask=24",
			"--gateway="+s.address(gatewayHost), "--dns-forward="+s.address(resolverHost), "--no-map-gw",
			"--tcp-ports=none", "--udp-ports=none", "--tcp-ns=none", "--udp-ns=none",
			"--pid=/proc/self/fd/1", "--no-netns-quit", "--netns="+namespaceFile)
		cmd.Stdout = ready
	}
	cmd.Env, cmd.Dir = []string{"PATH=" + os.Getenv("PATH")}, "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // the launcher reaps children in other sessions
	return cmd
}

func (t *networkTool) start(s *Spec, namespace *os.File) error {
	err := errors.Join(provideTun(), writeReadable(namespaceFile, ""), mount(namespace.Name(), namespaceFile, "", unix.MS_BIND, ""))
	if err != nil {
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
	defer signal.Close()
	_ = signal.Chmod(0o622) // pasta opens the pipe by name, and says so if it cannot
	cmd := t.command(s, signal)
	t.ready, cmd.Stderr = ready, log
	if userns.Rootless() { // on cgroup v1, only root can move the tool once it has another user
		if t.gate, err = cmd.StdinPipe(); err != nil {
			return err
		}
	}
	err = cmd.Start()
	t.process = cmd.Process
	return err
}

// joinGroup makes the tool end with its container.
func (t *networkTool) joinGroup(g *cgroup.Group) error {
	if t.process == nil {
		return nil
	}
	if t.gate != nil {
		defer t.gate.Close()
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
		return fmt.Errorf("%s did not start (%w): %s", t.name, err, bytes.TrimSpace(output))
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
	if userns.Rootless() {
		return dialRootless(ctx, namespace, network, address)
	}
	onDisposableThread(func() {
		if err = os.NewSyscallError("setns", unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET)); err == nil {
			conn, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, address) // without a fallback, on this thread
		}
	})
	return conn, err
}
