package config

import "cmp"

// Dashboard is where and how a master serves the dashboard.
type Dashboard struct {
	Enabled bool
	Port    Port
	HTTPS   HTTPS

	Prometheus    string // host:port for /api/v1/prometheus/query; empty: none
	PrometheusTLS TLS
}

// dashboard reads values.dashboard. In a cluster with TLS the dashboard always speaks HTTPS.
func (r *reader) dashboard(cluster TLS) Dashboard {
	d := Dashboard{
		Enabled: r.truth("mode", "master", "dashboard"), Port: r.port("values", "dashboard", "port"), HTTPS: HTTPS{TLS: cluster},
		Prometheus: r.text("values", "dashboard", "prometheus", "address"),
	}
	base := r.text("values", "fs", "tls", "base_path")
	file := func(dir, otherwise string, key ...string) string {
		if path := r.text(append([]string{"values", "dashboard"}, key...)...); path != "" {
			return r.resolvePath(dir, path)
		}
		return otherwise
	}
	d.HTTPS.Enabled = cluster.Enabled || !isOff(r.text("values", "dashboard", "auth", "enable"))
	d.HTTPS.CertFile, d.HTTPS.KeyFile = file(base, cluster.CertFile, "auth", "cert_file"), file(base, cluster.KeyFile, "auth", "key_file")
	if !d.HTTPS.Enabled {
		r.unused("the dashboard speaks plain HTTP; set values.dashboard.auth.enable=true", "values.dashboard.auth.", "cert_file", "key_file")
	}
	if isOff(r.text("values", "dashboard", "prometheus", "auth", "enable")) {
		r.unused("Prometheus is asked in plain HTTP; set values.dashboard.prometheus.auth.enable=true", "values.dashboard.prometheus.auth.", "ca_file", "cert_file", "key_file")
		return d
	}
	base = cmp.Or(r.text("values", "dashboard", "prometheus", "auth", "base_path"), base)
	d.PrometheusTLS = TLS{
		Enabled:  true,
		CAFile:   file(base, cluster.CAFile, "prometheus", "auth", "ca_file"),
		CertFile: file(base, cluster.CertFile, "prometheus", "auth", "cert_file"),
		KeyFile:  file(base, cluster.KeyFile, "prometheus", "auth", "key_file"),
	}
	return d
}
