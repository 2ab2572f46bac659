package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"golang.org/x/sys/unix"

	"yr/agent"
	"yr/pkg/config"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// port is a TCP port that the daemon listens on: the name under which the parent
// keeps it, its configuration key, and what that key says.
type port struct {
	name, key string
	want      *config.Port // Number becomes the port that was taken
}

// binder opens the node's listening sockets through the parent process, which keeps them over a crash.
type binder struct {
	plan    *session.Plan
	child   Parent
	warn    func(format string, args ...any)
	onClose func(closer)
}

func (b *binder) listen() (l listeners, err error) {
	p, ports := b.plan, &b.plan.Settings.Ports
	sessions, err := b.listenUnix("sessions", p.Dir.Socket())
	if err != nil {
		return l, err
	}
	l.sessions = sessions.(agent.Listener)
	if l.api, err = b.listenUnix("api", p.Dir.APISocket()); err != nil {
		return l, err
	}
	if l.bus, err = b.listenTCP(port{"bus", "values.function_proxy.grpc_listen_port", &ports.Bus}); err != nil {
		return l, err
	}
	shares := func(p config.Port) bool { return p.Chosen && p.Number == ports.Bus.Number } // a service has one address
	if p.Master && !shares(ports.Master) {
		if l.master, err = b.listenTCP(port{"master", "values.function_master.global_scheduler_port", &ports.Master}); err != nil {
			return l, err
		}
	}
	if !shares(ports.DSWorker) {
		if l.data, err = b.listenTCP(port{"data", "values.ds_worker.port", &ports.DSWorker}); err != nil {
			return l, err
		}
		l.local = b.listenLocal("data-local", ports.DSWorker.Number)
	}
	if l.dashboard, err = b.listenDashboard(); err != nil {
		return l, err
	}
	if err = b.listenServices(&l); err == nil {
		l.multinode, err = b.listenMultinode()
	}
	return l, err
}

// listenTCP opens a port on the node's address. A default port that is busy is
// replaced by a free one, with a warning, unless --port-policy FIX forbids it.
// A port that somebody chose is never replaced.
func (b *binder) listenTCP(p port) (net.Listener, error) {
	return b.listenOrMove(p, b.plan.FixPorts || p.want.Chosen)
}

// listenOrMove opens a port; if it is busy and not fixed, a free one.
func (b *binder) listenOrMove(p port, fixed bool) (net.Listener, error) {
	host := b.plan.Settings.HostIP
	wanted := p.want.Number
	numbers := []int{wanted}
	if !fixed {
		numbers = b.candidates(p)
	}
	ln, err := b.listenFirstFree(p, numbers)
	if err != nil {
		if errors.Is(err, unix.EACCES) {
			return nil, portForbidden(p)
		}
		if !errors.Is(err, unix.EADDRINUSE) {
			return nil, yr.E("listen", yr.ParamInvalid, "%v; is values.host_ip=%q an address of this machine? set it with -s 'values.host_ip=\"ADDRESS\"'", err, host)
		}
		return nil, portInUse(p, host)
	}
	b.closeLater(p.name, ln)
	address, ok := ln.Addr().(*net.TCPAddr)
	if !ok {
		return nil, fmt.Errorf("listener %s is not TCP but %v", p.name, ln.Addr())
	}
	if net.ParseIP(host) == nil && address.IP.IsLoopback() {
		return nil, yr.E("listen", yr.ParamInvalid, "values.host_ip=%q stands for %s here, which other machines cannot reach; correct /etc/hosts, or give an IP address", host, address.IP)
	}
	p.want.Number = address.Port
	if wanted != 0 && wanted != address.Port && b.child.Restarts() == 0 { // a restarted daemon has the port it had
		when := "is in use"
		if address.Port == numbers[0] {
			when = "was in use at an earlier start"
		}
		b.warn("port %d (%s) %s; %d is used instead", wanted, p.key, when, address.Port)
	}
	if b.child.Restarts() == 0 {
		b.rememberPort(p, wanted != 0 && wanted != address.Port)
	}
	return ln, nil
}

// listenLocal opens a port of 127.0.0.1 too, where programs look for the data system
// of their own machine. nil: the node's address is that one, or another node of this
// machine has the port; then nothing is missing.
func (b *binder) listenLocal(name string, number int) net.Listener {
	if host := b.plan.Settings.HostIP; host == "127.0.0.1" || net.ParseIP(host).IsUnspecified() {
		return nil
	}
	ln, err := b.child.Listen(name, "tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(number)))
	if err != nil {
		return nil
	}
	b.closeLater(name, ln)
	return ln
}

func portInUse(p port, host string) error {
	advice := fmt.Sprintf("free it, or choose another with -s '%s=PORT' (0: any free one)", p.key)
	if !p.want.Chosen {
		advice += ", or leave it to --port-policy RANDOM"
	}
	return yr.E("listen", yr.ParamInvalid, "port %d of %s (%s) is in use by another program; %s", p.want.Number, host, p.key, advice)
}

func portForbidden(p port) error {
	return yr.E("listen", yr.ParamInvalid, "this user may not open port %d (%s); run yr as the service of the deb or rpm, "+
		"allow it with `sudo sysctl net.ipv4.ip_unprivileged_port_start=%d`, or choose a port above 1023",
		p.want.Number, p.key, min(p.want.Number, 80))
}

// listenUnix opens a Unix socket. A stale file, left by a daemon that had no
// time to remove it, is replaced: the session directory is ours alone.
func (b *binder) listenUnix(name, path string) (net.Listener, error) {
	ln, err := b.keptUnix(name, path)
	if err == nil {
		b.closeLater(name, ln)
	}
	return ln, err
}

// keptUnix returns the socket that the parent keeps under a name, or gives it a new one.
func (b *binder) keptUnix(name, path string) (net.Listener, error) {
	if ln, inherited, err := b.child.Listener(name); inherited || err != nil {
		return ln, err
	}
	if err := unix.Unlink(path); err != nil && err != unix.ENOENT {
		return nil, fmt.Errorf("remove stale socket %s: %w", path, err)
	}
	return b.child.Listen(name, "unix", path)
}

// closeLater closes a listener after everything that uses it. Most have been
// closed by their users then.
func (b *binder) closeLater(name string, ln net.Listener) {
	b.onClose(closer{name, func(context.Context) error {
		if err := ln.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	}})
}
