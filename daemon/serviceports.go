package daemon

import (
	"net"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/peer"
	"yr/pkg/yr"
)

// httpPort holds the listeners of one port, at the node's address and at 127.0.0.1. The zero value is closed.
type httpPort struct {
	listeners    []net.Listener
	address, url string
	secure       func(net.Listener) net.Listener // adds the port's TLS, if it has any, to another listener
}

// listenServices opens the ports of services. A busy port or a missing certificate does not stop the node, because other ports serve
// the same routes. Only the public port is required, since clients are configured with it.
func (b *binder) listenServices(l *listeners) (err error) {
	if !b.plan.ServesFunctions() {
		return nil
	}
	s := &b.plan.Settings
	if s.ACME.Enabled() {
		err = b.listenACME(l)
	} else if s.Ports.Public.Chosen {
		l.public, err = b.listenHTTP(port{"public", "values.frontend.public_port", &s.Ports.Public}, s.FrontendTLS, true)
	}
	if err != nil {
		return err
	}
	if l.frontend, err = b.listenHTTP(port{"frontend", "values.frontend.port", &s.Ports.Frontend}, s.FrontendTLS, false); err != nil {
		return err
	}
	if b.plan.Master {
		l.meta, err = b.listenHTTP(port{"meta", "values.meta_service.port", &s.Ports.Meta}, s.MetaTLS, false)
	}
	return err
}

func (b *binder) listenHTTP(p port, https config.HTTPS, needed bool) (httpPort, error) {
	secure := func(ln net.Listener) net.Listener { return ln }
	if https.Enabled {
		tls, err := certs.HTTPS(certs.Files{CA: https.CAFile, Cert: https.CertFile, Key: https.KeyFile}, https.Clients)
		if err != nil {
			const text = "%s stays closed, because ssl_enable asks for HTTPS and there is no certificate (%v); " +
				"`yr cert init` and `yr cert issue` make the files, values.fs.tls.base_path says where they are"
			if needed {
				return httpPort{}, yr.E("listen", yr.ParamInvalid, text, p.key, err)
			}
			b.warn(text, p.key, err)
			return httpPort{}, nil
		}
		secure = func(ln net.Listener) net.Listener { return peer.Secure(ln, tls) }
	}
	ln, err := b.listenOrMove(p, needed)
	if err != nil {
		return httpPort{}, err
	}
	at := address(b.plan.Settings.HostIP, *p.want)
	opened := httpPort{[]net.Listener{secure(ln)}, at, https.URL(at), secure}
	if local := b.listenLocal(p.name+"-local", p.want.Number); local != nil {
		opened.listeners = append(opened.listeners, secure(local))
	} else if host := b.plan.Settings.HostIP; needed && host != "127.0.0.1" && !net.ParseIP(host).IsUnspecified() {
		b.warn("port %d of 127.0.0.1 belongs to another program; publish %s (%s), not that one", p.want.Number, at, p.key)
	}
	return opened, nil
}

// listenMultinode gives multinode's workers a plain port of 127.0.0.1 in a cluster with TLS: their client checks host names, which a node's
// certificate need not have. They also get it if the machine may lose the node's address.
// If the result is nil, the workers use the bus port.
func (b *binder) listenMultinode() (net.Listener, error) {
	s := &b.plan.Settings
	busWillDo := !s.TLS.Enabled && net.ParseIP(s.HostIP).IsLoopback()
	if busWillDo || s.Data != nil {
		return nil, nil
	}
	ln, err := b.child.Listen("multinode", "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, yr.Wrap("listen", yr.ParamInvalid, err)
	}
	b.closeLater("multinode", ln)
	s.WorkerEnv["YR_MULTINODE_ADDR"] = ln.Addr().String()
	return ln, nil
}
