package daemon

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"

	"yr/gateway"
	"yr/gateway/dashboard/rest"
	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/textfile"
	"yr/store"
)

// listenDashboard opens the dashboard's port on a master. A busy port or a missing certificate does not stop the node.
func (b *binder) listenDashboard() (httpPort, error) {
	s := &b.plan.Settings.Dashboard
	if !s.Enabled || !b.plan.Master || !b.plan.ServesFunctions() {
		return httpPort{}, nil
	}
	return b.listenHTTP(port{"dashboard", "values.dashboard.port", &s.Port}, s.HTTPS, false)
}

func (d *Daemon) dashboardOptions(at httpPort) gateway.Dashboard {
	s := d.plan.Settings.Dashboard
	o := gateway.Dashboard{Listeners: at.listeners, URL: at.url, Summary: d.agent.Summary, Prometheus: rest.Prometheus{Address: s.Prometheus}}
	if s.PrometheusTLS.Enabled {
		o.Prometheus.TLS = func() (*tls.Config, error) { return prometheusTLS(s.PrometheusTLS) }
	}
	if d.plan.ServesFunctions() {
		o.Memory = func() (free, total uint64) {
			free, total, _ = store.Tightest()
			return free, total
		}
	}
	return o
}

// prometheusTLS reads the files for each query, so renewed ones are used. Unlike between nodes, the server's host name is checked.
func prometheusTLS(files config.TLS) (*tls.Config, error) {
	pair, err := certs.LoadPair(files.CertFile, files.KeyFile)
	if err != nil {
		return nil, err
	}
	authorities, err := textfile.Read(files.CAFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("%s holds no certificate", files.CAFile)
	}
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}, nil
}
