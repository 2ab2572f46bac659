package cli

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"os"
	"path/filepath"

	"yr/gateway/httpapi"
	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/session"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// localTLSFiles returns this machine's certificate files for the cluster: the local node's files, or the configured files if an address was
// given. The files may not exist.
func (w Where) localTLSFiles() config.TLS {
	var s config.Settings
	if w.Address != "" && w.Config != nil {
		s, _ = w.Config.Settings() // Ask reports invalid settings
	} else if f, err := w.Find(); err == nil {
		if plan, err := session.ReadPlan(f.Dir.Plan()); err == nil {
			s = plan.Settings
		}
	}
	if !s.TLS.Enabled && !s.TLS.Named {
		s.TLS = config.TLS{} // a stray ca.crt in the working directory is not trusted
	}
	s.TLS.CAFile = cmp.Or(w.CA, s.TLS.CAFile)
	return s.TLS
}

// webTLS returns the TLS configuration for an https:// address. It verifies the host name, trusts the cluster's CA and the system's CAs,
// and presents this machine's certificate if there is one.
func webTLS(own config.TLS) *tls.Config {
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if ca, err := textfile.Read(own.CAFile); err == nil {
		roots.AppendCertsFromPEM(ca)
	}
	secure := &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	if pair, err := certs.LoadPair(own.CertFile, own.KeyFile); err == nil {
		secure.Certificates = []tls.Certificate{pair}
	}
	return secure
}

// multinodeURL is what `yr status` shows to users of multinode.
func multinodeURL(info httpapi.MasterInfo) string {
	if info.Frontend == "" {
		return ""
	}
	return cmp.Or(info.FrontendURL, "http://"+info.Frontend) + httpapi.MultinodePath + " (log in with `yr multinode login`)"
}

// systemBundles are the paths of the CA bundles on Debian, Red Hat, SUSE and Alpine.
var systemBundles = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}

func multinodeBundle(login string) string { return filepath.Join(filepath.Dir(login), "ca.crt") }

// writeCABundle writes a CA bundle beside multinode's login file. The bundle has the system's CAs as well as the cluster's, because the
// client only accepts SSL_CERT_FILE, which replaces the CAs of the whole program.
func writeCABundle(w Where, login string, out *Output) error {
	all, _ := textfile.Read(w.localTLSFiles().CAFile) // a certificate from a public CA needs no CA file
	for _, path := range append([]string{os.Getenv("SSL_CERT_FILE")}, systemBundles...) {
		if more, err := textfile.Read(path); err == nil && !bytes.Contains(all, more) {
			all = append(append(all, '\n'), more...)
		}
	}
	if err := session.WriteAtomic(multinodeBundle(login), all, 0o600); err != nil {
		return yr.Wrap("log in", yr.DiskFailed, err)
	}
	out.Printf("For its certificate, run programs with `yr multinode -- COMMAND`, or export SSL_CERT_FILE=%s\n", multinodeBundle(login))
	return nil
}

// dockerHost returns DOCKER_HOST for multinode's URL. For HTTPS, it makes both clients trust the bundle from writeCABundle.
func dockerHost(u *url.URL) (string, error) {
	scheme, port := "tcp://", ":80"
	login, err := multinodeFile()
	if u.Scheme == "https" {
		scheme, port = "https://", ":443"
		if bundle := multinodeBundle(login); exists(bundle) {
			err = cmp.Or(err, os.Setenv("SSL_CERT_FILE", bundle), os.Setenv("REQUESTS_CA_BUNDLE", bundle))
		}
	}
	if u.Port() != "" {
		port = ""
	}
	return scheme + u.Host + port + u.Path + httpapi.MultinodeEnginePath, err
}
