package services

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	core "yr/pkg/yr"
)

// A web application listens on an abstract Unix socket. Other nodes reach it through a tunnel: they send the socket's name, and receive one
// byte once the tunnel is connected.
const (
	socketPrefix  = "@yr-app-"
	socketNameLen = 32
	tunnelTimeout = 10 * time.Second

	// A command listens on a loopback TCP port instead. Its socket name starts with portPrefix and the port in five digits.
	portPrefix = "port"
	portLen    = 5

	// The socket name of a contained application is containerPrefix, the instance's ID, and the name inside the container.
	containerPrefix = "ctr"
	innerNameLen    = socketNameLen - len(containerPrefix) - core.IDLen
)

// exitDelay is the longest wait for the report that a process has exited.
const exitDelay = 2 * time.Second

// App is an instance of a web application.
type App struct {
	Instance string
	Socket   string          // unique among all instances
	Secret   string          // must accompany every request
	Ctx      context.Context // ends with the instance
	Token    string          // see Affinity
	Command  bool            // runs without the SDK's server, so it checks no secret and strips no path prefix
	Tracks   bool            // supports Finish for individual requests

	s  *Services
	in *instance
}

// WithApp holds a slot of a web application while use runs. If use reports that it did not reach the application, it is called again with
// another instance.
func (s *Services) WithApp(ctx context.Context, r *Request, use func(*App) (reached bool, err error)) error {
	r.caller = ctx
	for attempt := 0; ; attempt++ {
		if err := s.acquire(ctx, r); err != nil {
			return err
		}
		if reached, err := s.withApp(r, use); reached || attempt == maxRetries {
			return err
		}
	}
}

func (s *Services) withApp(r *Request, use func(*App) (bool, error)) (bool, error) {
	defer s.release(r)
	in := r.in
	if in.Interface == core.InterfaceBackground {
		return true, BadRequest.Errorf("%s is a command without a port, and takes no requests", r.URN)
	}
	if in.Interface == core.InterfaceEvent {
		service, name := r.URN.Service()
		return true, BadRequest.Errorf("%s is no web application; POST its events to /invocations/%s/%s/%s/", r.URN, r.URN.Tenant, service, name)
	}
	reached, err := use(&App{
		Instance: in.ID(), Socket: in.Socket, Secret: in.Secret, Ctx: in.Ctx, Token: in.token,
		Command: in.Interface == core.InterfaceHTTP, Tracks: in.Tracks, s: s, in: in,
	})
	if reached && errors.Is(err, Lost) { // the socket closes before the exit is reported, so hold the slot until then
		select {
		case <-in.Done():
		case <-time.After(exitDelay):
		}
	}
	if !reached || errors.Is(err, Timeout) {
		s.discard(in, r.pin)
	}
	return reached, err
}

// Finish waits for the application to finish a request whose caller has gone, and reports whether it did so within the limit. With an empty
// request ID, it only checks that the application's event loop is responsive.
func (a *App) Finish(request string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(a.Ctx, limit)
	defer cancel()
	ref := a.in.Call(context.WithoutCancel(ctx), "finish", request, limit.Seconds()+1)
	defer ref.Release()
	_ = ref.Wait(ctx) // an exited instance counts as finished
	return !errors.Is(ctx.Err(), context.DeadlineExceeded)
}

// IsLocal reports whether the application runs on this node.
func (a *App) IsLocal() bool { return a.in.Node == a.s.opt.Member.Node }

// TakesFrames reports whether the application runs on this node and has a socket for parsed requests.
func (a *App) TakesFrames() bool { return a.in.Frames != "" && a.IsLocal() }

// DialFrames connects to the socket for parsed requests.
func (a *App) DialFrames(ctx context.Context) (net.Conn, error) { return a.s.dialApp(ctx, a.in.Frames) }

// Dial connects to the application, on whichever node it runs.
func (a *App) Dial(ctx context.Context) (net.Conn, error) { return a.s.dialHost(ctx, a.in.host) }

func (s *Services) dialHost(ctx context.Context, h *host) (net.Conn, error) {
	if h.Node == s.opt.Member.Node {
		return s.dialApp(ctx, h.Socket)
	}
	conn, err := s.opt.Dial(ctx, h.address)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(tunnelTimeout))
	if _, err = io.WriteString(conn, h.Socket); err == nil {
		_, err = io.ReadFull(conn, make([]byte, 1))
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, conn.SetDeadline(time.Time{})
}

// locate resolves the node address of an application on another node.
func (s *Services) locate(ctx context.Context, h *host) error {
	if h.Socket == "" || h.Node == s.opt.Member.Node {
		return nil
	}
	nodes, err := s.opt.Member.Nodes(ctx)
	for _, n := range nodes {
		if n.ID == h.Node {
			h.address = n.Address
		}
	}
	return err
}

// confineSockets makes the daemon dial only inside the host's container, whichever sockets the host has named.
func (h *host) confineSockets() {
	h.Frames = ""
	if h.Socket != "" {
		h.Socket = (containerPrefix + h.ID() + h.Socket + strings.Repeat("0", innerNameLen))[:socketNameLen]
	}
}

func (s *Services) dialApp(ctx context.Context, socket string) (net.Conn, error) {
	if rest, ok := strings.CutPrefix(socket, containerPrefix); ok && len(socket) == socketNameLen && s.opt.DialContainer != nil {
		network, address := appAddress(rest[core.IDLen:])
		return s.opt.DialContainer(ctx, rest[:core.IDLen], network, address)
	}
	network, address := appAddress(socket)
	return new(net.Dialer).DialContext(ctx, network, address)
}

func appAddress(socket string) (network, address string) {
	if rest, ok := strings.CutPrefix(socket, portPrefix); ok && len(rest) >= portLen {
		return "tcp", "127.0.0.1:" + rest[:portLen]
	}
	return "unix", socketPrefix + socket
}

func (s *Services) acceptTunnels() {
	for {
		conn, err := s.opt.Tunnels.Accept()
		if err != nil {
			return
		}
		s.wg.Go(func() { s.tunnel(conn) })
	}
}

func (s *Services) tunnel(node net.Conn) {
	defer node.Close()
	defer context.AfterFunc(s.ctx, func() { _ = node.Close() })()
	name := make([]byte, socketNameLen)
	_ = node.SetReadDeadline(time.Now().Add(tunnelTimeout))
	if _, err := io.ReadFull(node, name); err != nil {
		return
	}
	_ = node.SetReadDeadline(time.Time{})
	app, err := s.dialApp(s.ctx, string(name))
	if err != nil {
		return
	}
	defer app.Close()
	s.wg.Go(func() {
		defer app.Close()
		_, _ = io.Copy(app, node)
	})
	if _, err := node.Write([]byte{0}); err == nil {
		_, _ = io.Copy(node, app)
	}
}
