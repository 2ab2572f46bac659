package daemon

// Wires ACME into the public port, and opens the port that redirects to it.

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/sys/unix"

	"yr/pkg/acme"
	"yr/pkg/certs"
	"yr/pkg/functions"
	"yr/pkg/peer"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

// listenACME opens both ports without TLS, which openACME adds once there are records.
func (b *binder) listenACME(l *listeners) error {
	s := &b.plan.Settings
	public, err := b.listenForVisitors(port{"public", "values.frontend.public_port", &s.Ports.Public})
	if err != nil {
		return err
	}
	at := address(cmp.Or(s.ACME.ListenIP, s.HostIP), s.Ports.Public)
	l.public = httpPort{listeners: []net.Listener{public}, address: at, url: "https://" + at}
	l.redirect.Listener, err = b.listenForVisitors(port{"redirect", "values.acme.http_port", &s.ACME.HTTPPort})
	return err
}

// listenForVisitors does not use the node's address, which is often in a private network.
func (b *binder) listenForVisitors(p port) (net.Listener, error) {
	host := b.plan.Settings.ACME.ListenIP
	ln, err := b.child.Listen(p.name, "tcp", address(host, *p.want))
	switch {
	case errors.Is(err, unix.EADDRINUSE):
		return nil, portInUse(p, cmp.Or(host, "this machine"))
	case errors.Is(err, unix.EACCES):
		return nil, portForbidden(p)
	case err != nil:
		return nil, yr.E("listen", yr.ParamInvalid, "%v; is values.acme.listen_ip=%q an address of this machine?", err, host)
	}
	b.closeLater(p.name, ln)
	p.want.Number = ln.Addr().(*net.TCPAddr).Port
	return ln, nil
}

func (d *Daemon) openACME(ctx context.Context, logs *telemetry.Logs, registered *functions.Registry, l *listeners) (err error) {
	if l.redirect.Listener == nil {
		return nil
	}
	s := &d.plan.Settings
	var fallback func() *tls.Config
	if own := s.FrontendTLS; own.Enabled {
		fallback, err = certs.HTTPS(certs.Files{CA: own.CAFile, Cert: own.CertFile, Key: own.KeyFile}, own.Clients)
		if err != nil {
			return yr.Wrap("values.frontend.ssl_enable", yr.ParamInvalid, err)
		}
	}
	registered.Await(ctx) // or the first visitors would find no host
	d.acme = acme.New(acme.Options{
		ACME: s.ACME, HTTPSPort: s.Ports.Public.Number, Registry: registered, Records: d.records, Log: logs.For("frontend"),
	})
	secure := d.acme.TLS(fallback)
	l.public.listeners[0] = peer.Secure(l.public.listeners[0], func() *tls.Config { return secure })
	l.redirect.Handler = http.HandlerFunc(d.acme.Redirect)
	return d.open(ctx, "acme", d.acme)
}

func (d *Daemon) acmeMetrics() ([]*dto.MetricFamily, error) {
	expiry := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "yr_host_certificate_expiry_timestamp_seconds", Help: "When a host's ACME certificate expires; 0 if it has none.",
	}, []string{"host"})
	for host, at := range d.acme.Expiries() {
		expiry.WithLabelValues(host).Set(float64(at))
	}
	r := prometheus.NewRegistry()
	r.MustRegister(expiry)
	return r.Gather()
}

// keepLowPortsFromWorkers stops the capability that the systemd unit grants from passing on to the daemon's children.
// Other units may grant it for their workers.
func keepLowPortsFromWorkers() {
	if os.Getenv("YR_LOW_PORTS") != "daemon" {
		return
	}
	if set, _ := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, unix.CAP_NET_BIND_SERVICE, 0, 0); set != 1 {
		return
	}
	_, _, errno := syscall.AllThreadsSyscall6(unix.SYS_PRCTL,
		unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_LOWER, unix.CAP_NET_BIND_SERVICE, 0, 0, 0)
	if errno != 0 {
		logf("workers inherit the right to open ports below 1024: %v", errno)
	}
}
