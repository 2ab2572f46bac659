package config

import (
	"crypto/tls"
	"os"
	"slices"
	"strings"

	"yr/pkg/certs"
	"yr/pkg/yr"
)

// TLS names the files of one end of mutual TLS.
type TLS struct {
	Enabled                   bool
	CAFile, CertFile, KeyFile string // absolute
	Named                     bool   // it is not enabled, but somebody said where they are
}

// TLSFiles are the files of values.fs.tls, whether or not TLS is enabled for this
// node: a command may need them in order to ask one that has it.
func (c *Config) TLSFiles() (TLS, error) {
	r := reader{c: c}
	files := r.tls(true, "values", "fs", "tls")
	return files, r.err
}

// Certificates lists the certificate files that the node uses, each once.
func (s *Settings) Certificates() (uses []certs.Use) {
	add := func(enabled bool, u certs.Use) {
		if enabled && !slices.Contains(uses, u) {
			uses = append(uses, u)
		}
	}
	for _, t := range []TLS{s.TLS, s.EtcdTLS} {
		add(t.Enabled, certs.Use{File: t.CertFile})
		add(t.Enabled, certs.Use{File: t.CAFile, Authorities: true})
	}
	for _, h := range []HTTPS{s.FrontendTLS, s.MetaTLS} {
		add(h.Enabled, certs.Use{File: h.CertFile})
		add(h.Enabled && h.Clients != tls.NoClientCert, certs.Use{File: h.CAFile, Authorities: true})
	}
	return uses
}

// tls reads the files of one end of mutual TLS, and that they can be read.
func (r *reader) tls(enabled bool, table ...string) TLS {
	t := TLS{Enabled: enabled, Named: !enabled && len(r.changedFiles(table...)) > 0}
	key := func(name string) []string { return append(slices.Clone(table), name) }
	for _, f := range []struct {
		name string
		file *string
	}{{"ca_file", &t.CAFile}, {"cert_file", &t.CertFile}, {"key_file", &t.KeyFile}} {
		path := r.resolvePath(r.text(key("base_path")...), r.text(key(f.name)...))
		*f.file = path
		if !enabled {
			continue
		}
		open, err := os.Open(path)
		if err != nil {
			r.fail(yr.E("configuration", yr.ParamInvalid,
				"TLS is on, but %s: %v; `yr cert init` and `yr cert issue` make these files, base_path says where they are", strings.Join(key(f.name), "."), err))
			continue
		}
		_ = open.Close()
	}
	return t
}

// changedFiles are the keys of such a table that name other files than the built-in ones.
func (r *reader) changedFiles(table ...string) []string {
	usual := r.c.defaults
	for _, name := range table {
		usual, _ = usual[name].(map[string]any)
	}
	return slices.DeleteFunc([]string{"base_path", "ca_file", "cert_file", "key_file"}, func(name string) bool {
		return r.text(append(slices.Clone(table), name)...) == usual[name]
	})
}

// UseTokenFiles turns TLS on in s with the files that were made from the token, and returns that configuration.
func (c *Config) UseTokenFiles(s *Settings, files certs.Files) (*Config, error) {
	before, err := c.Settings()
	if err != nil {
		return nil, err
	}
	keys := map[string]any{"enable": true, "ca_file": files.CA, "cert_file": files.Cert, "key_file": files.Key}
	for key, value := range keys {
		c = c.With(value, "values", "fs", "tls", key)
	}
	after, err := c.Settings()
	s.TLSFromToken = true
	s.TLS, s.FrontendTLS, s.MetaTLS, s.Dashboard = after.TLS, after.FrontendTLS, after.MetaTLS, after.Dashboard
	s.Warnings = slices.DeleteFunc(s.Warnings, func(w string) bool { return slices.Contains(before.Warnings, w) })
	s.Warnings = append(s.Warnings, after.Warnings...)
	return c, err
}
