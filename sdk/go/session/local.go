package session

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"yr/pkg/discovery"
	"yr/pkg/httpclient"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// bootID tells machines apart, and containers are told by the socket.
const bootID = "/proc/sys/kernel/random/boot_id"

// The reasons why a node's socket cannot be used.
var (
	errElsewhere   = errors.New("runs on another machine, or in another container")
	errNotAdmitted = errors.New(discovery.NotAdmitted)
)

// Local is the daemon of this machine. The zero value is the one that was started last.
type Local struct {
	// Address, HOST:PORT, is any port of the daemon that speaks HTTP.
	Address string
	// Socket is the path of its Unix socket; it wins over Address.
	Socket string

	path atomic.Pointer[string] // of the socket that was last connected to
}

// Connect implements Node.
func (l *Local) Connect(ctx context.Context) (io.ReadWriteCloser, error) {
	path, err := l.socket(ctx)
	if err != nil {
		return nil, err
	}
	conn, err := dialUnix(ctx, path)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	sock, err := newSocket(conn)
	if err != nil {
		return nil, yr.Wrap(op, yr.InitConnection, err)
	}
	l.path.Store(&path)
	return sock, nil
}

// Map implements Node, over a connection of its own.
func (l *Local) Map(ctx context.Context, m *wirepb.MapRequest) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	conn, err := dialUnix(ctx, *l.path.Load())
	if err != nil {
		return -1, err
	}
	defer func() { _ = conn.Close() }()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline)
	if _, err := conn.Write(wire.AppendMessage(nil, wire.Map, 0, m)); err != nil {
		return -1, yr.Wrap(op, yr.Communication, err)
	}
	// The descriptor comes with the first bytes of the answer, which is short.
	buf, rights := make([]byte, 4096), make([]byte, unix.CmsgSpace(4))
	n, nr, _, _, err := conn.ReadMsgUnix(buf, rights)
	fd := descriptorIn(rights[:nr])
	if err == nil {
		var h wire.Header
		var body []byte
		if h, body, _, err = wire.Next(buf[:n]); err == nil && (h.Type == wire.Mapped || h.Type == wire.Reject) {
			err = StatusError("map shared memory", body)
		}
	}
	if err == nil && fd < 0 {
		err = errors.New("no descriptor came with it")
	}
	if err != nil {
		if fd >= 0 {
			_ = unix.Close(fd)
		}
		return -1, yr.Wrap(op, yr.Communication, err)
	}
	return fd, nil
}

func descriptorIn(rights []byte) int {
	messages, err := unix.ParseSocketControlMessage(rights)
	if err != nil || len(messages) == 0 {
		return -1
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil || len(fds) == 0 {
		return -1
	}
	return fds[0]
}

func dialUnix(ctx context.Context, path string) (*net.UnixConn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, yr.E(op, yr.InitConnection, "no daemon listens at %s (%v); `yr status` shows whether one runs", path, err)
	}
	return conn.(*net.UnixConn), nil
}

// UseLogin takes the address from the environment or the saved login if none is set, and adds its token to hello.
func (l *Local) UseLogin(hello *wirepb.Hello) error {
	if l.Address != "" || l.Socket != "" || os.Getenv("YR_AGENT_SOCKET") != "" {
		return nil
	}
	login, err := discovery.Resolve("")
	_, l.Address = discovery.SplitScheme(login.Address)
	hello.Token = cmp.Or(hello.GetToken(), login.Token)
	return err
}

// socket finds the socket of the daemon, anew for every connection: a daemon that
// was started again has another one.
func (l *Local) socket(ctx context.Context) (string, error) {
	if l.Socket != "" {
		return l.Socket, nil
	}
	address := l.Address
	if address == "" || isContainersLoopback(address) {
		if path := os.Getenv("YR_AGENT_SOCKET"); path != "" { // inside a worker
			return path, nil
		}
		var err error
		if address, err = current(); err != nil {
			return "", err
		}
	}
	return askEndpoint(ctx, address)
}

// isContainersLoopback reports whether a contained worker means its node by an address. A container has its own loopback.
func isContainersLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	contained := os.Getenv("YR_CONTAINER_RUNTIME") != "" && os.Getenv("YR_AGENT_SOCKET") != ""
	return contained && (host == "127.0.0.1" || host == "localhost" || host == "::1")
}

// current is the address of the daemon that this machine's master info names.
func current() (string, error) {
	path := discovery.MasterInfoPath()
	if path == "" {
		return "", yr.E(op, yr.InitConnection, "no cluster runs on this machine for this user; start one with `yr start --master`, or name its address")
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return "", yr.E(op, yr.InitConnection, "no cluster runs on this machine (%v); start one with `yr start --master`, or name its address", err)
	}
	line, _, _ := strings.Cut(string(text), "\n")
	var host, port string
	for pair := range strings.SplitSeq(line, ",") {
		switch key, value, _ := strings.Cut(strings.TrimSpace(pair), ":"); key {
		case "local_ip":
			host = value
		case "bus":
			port = value
		}
	}
	if host == "" || port == "" {
		return "", yr.E(op, yr.InitConnection, "%s does not say where a daemon is; name its address", path)
	}
	return net.JoinHostPort(host, port), nil
}

func askEndpoint(ctx context.Context, address string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/yr/v1/endpoint", nil)
	if err != nil {
		return "", yr.E(op, yr.ParamInvalid, "address %.80q is not HOST:PORT", address)
	}
	resp, err := httpclient.New(httpclient.Options{}).Transport.RoundTrip(req)
	if err == nil && resp.StatusCode == http.StatusBadRequest { // the port speaks TLS
		_ = resp.Body.Close()
		req.URL.Scheme = "https"
		unverified := &tls.Config{InsecureSkipVerify: true} //nolint:gosec // nothing secret is sent, and the answer only names a socket of this machine
		resp, err = httpclient.New(httpclient.Options{TLS: unverified}).Transport.RoundTrip(req)
	}
	if err != nil {
		return "", yr.E(op, yr.InitConnection, "no daemon answers at %s (%v); `yr status` shows where one does", address, err)
	}
	defer func() { _ = resp.Body.Close() }()
	var endpoint struct {
		Socket string `json:"socket"`
		BootID string `json:"boot_id"`
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, 64<<10)).Decode(&endpoint)
	if err != nil || resp.StatusCode != http.StatusOK || endpoint.Socket == "" {
		return "", yr.E(op, yr.InitConnection, "what answers at %s is no yr daemon (HTTP %s)", address, resp.Status)
	}
	boot, _ := os.ReadFile(bootID)
	here := strings.TrimSpace(string(boot)) == endpoint.BootID
	if own, replaced := discovery.TenantSocket(); here && endpoint.Socket == replaced {
		return own, nil
	}
	if _, err = os.Stat(endpoint.Socket); here && errors.Is(err, os.ErrPermission) {
		return "", yr.Wrap(op, yr.InitConnection, fmt.Errorf("the node at %s %w", address, errNotAdmitted))
	}
	if err != nil || !here {
		return "", yr.Wrap(op, yr.InitConnection, fmt.Errorf("the daemon at %s %w", address, errElsewhere))
	}
	return endpoint.Socket, nil
}
