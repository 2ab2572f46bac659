package container

// What differs on a node without root: helper processes start containers and create sockets in their networks.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/userns"
)

const (
	// SocketsCommand is the first argument with which the yr binary calls SendSockets.
	SocketsCommand = "__container-sockets"

	socketBatch    = 32          // for each start of a helper
	socketLifetime = time.Minute // of unused sockets, which keep an ended container's network namespace
	connectTimeout = 10          // seconds; only a full backlog delays a connection on loopback
)

var startInHelper = userns.Define("start container", func(s *Spec, files []*os.File) (pid int, err error) {
	s.Stdout, s.Stderr = files[0], files[1]
	onDisposableThread(func() {
		pid, err = s.start(func(cmd *exec.Cmd) error {
			runtime.LockOSThread() // Pdeathsig follows the thread
			defer runtime.UnlockOSThread()
			cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: unix.SIGKILL}
			return cmd.Run()
		})
	})
	return pid, err
})

// socketKind is an address family in a network namespace.
type socketKind struct {
	namespace uint64 // its inode, which is not reused while the namespace has a socket
	family    int
}

// spareSockets holds unconnected sockets. The lock is held while a helper runs, so a burst of requests starts only one.
var spareSockets = struct {
	sync.Mutex
	byKind map[socketKind]chan int
}{byKind: map[socketKind]chan int{}}

// dialRootless connects a socket that a helper has created. Only root can enter another network namespace with a thread.
func dialRootless(ctx context.Context, namespace *os.File, network, address string) (net.Conn, error) {
	family, target := unix.AF_UNIX, unix.Sockaddr(&unix.SockaddrUnix{Name: address})
	if network != "unix" {
		parsed, err := netip.ParseAddrPort(address)
		if err != nil || !parsed.Addr().Is4() {
			return nil, fmt.Errorf("%q is no IPv4 address with a port", address)
		}
		family, target = unix.AF_INET, &unix.SockaddrInet4{Addr: parsed.Addr().As4(), Port: int(parsed.Port())}
	}
	fd, err := takeSocket(ctx, namespace, family)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), address)
	defer file.Close()
	_ = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_SNDTIMEO, &unix.Timeval{Sec: connectTimeout})
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Connect(fd, target)
	}
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", err)}
	}
	return net.FileConn(file)
}

func takeSocket(ctx context.Context, namespace *os.File, family int) (int, error) {
	var stat unix.Stat_t
	if err := unix.Fstat(int(namespace.Fd()), &stat); err != nil {
		return 0, err
	}
	kind := socketKind{stat.Ino, family}
	spareSockets.Lock()
	defer spareSockets.Unlock()
	if spare := spareSockets.byKind[kind]; len(spare) > 0 {
		return <-spare, nil
	}
	fds, err := receiveSockets(ctx, namespace, family)
	if err != nil {
		return 0, err
	}
	spare := make(chan int, len(fds))
	for _, fd := range fds {
		spare <- fd
	}
	spareSockets.byKind[kind] = spare
	time.AfterFunc(socketLifetime, func() {
		spareSockets.Lock()
		defer spareSockets.Unlock()
		for len(spare) > 0 {
			_ = unix.Close(<-spare)
		}
		if spareSockets.byKind[kind] == spare {
			delete(spareSockets.byKind, kind)
		}
	})
	return <-spare, nil
}

func receiveSockets(ctx context.Context, namespace *os.File, family int) ([]int, error) {
	fd, err := unix.IoctlRetInt(int(namespace.Fd()), unix.NS_GET_USERNS)
	if err != nil {
		return nil, err
	}
	owner := os.NewFile(uintptr(fd), "user namespace")
	defer owner.Close()
	binary, err := os.Open("/proc/self/exe")
	if err != nil {
		return nil, err
	}
	defer binary.Close()
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(pair[0])
	theirs := os.NewFile(uintptr(pair[1]), "socket")
	defer theirs.Close()
	cmd := exec.CommandContext(ctx, "nsenter", "--preserve-credentials", "--user=/proc/self/fd/3", "--net=/proc/self/fd/4",
		"/proc/self/fd/5", SocketsCommand, strconv.Itoa(family))
	cmd.Env, cmd.Stdin, cmd.ExtraFiles = []string{}, theirs, []*os.File{owner, namespace, binary}
	if output, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("nsenter: %w: %s", err, bytes.TrimSpace(output))
	}
	control := make([]byte, unix.CmsgSpace(4*socketBatch))
	_, n, _, _, err := unix.Recvmsg(pair[0], make([]byte, 1), control, unix.MSG_DONTWAIT|unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return nil, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) == 0 {
		return nil, unix.EMFILE
	}
	return unix.ParseUnixRights(&messages[0])
}

// SendSockets creates stream sockets of an address family, and passes them through the socket at standard input.
func SendSockets(family string) error {
	number, err := strconv.Atoi(family)
	fds := make([]int, socketBatch)
	for i := 0; i < len(fds) && err == nil; i++ {
		fds[i], err = unix.Socket(number, unix.SOCK_STREAM, 0)
	}
	if err != nil {
		return err
	}
	return unix.Sendmsg(0, []byte{0}, unix.UnixRights(fds...), nil, 0)
}
