package cli

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"os"
	"path/filepath"

	"yr/gateway/multinode"
	"yr/gateway/scheduler"
	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/session"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// ownFiles are the certificates that this machine has for the cluster: those of the node that is
// asked, or for an address those that the configuration names. They may be absent.
func (w Where) ownFiles() config.TLS {
	var s config.Settings
	if w.Address != "" && w.Config != nil {
		s, _ = w.Config.Settings() // Ask reports what is wrong with them
	} else if f, err := w.Find(); err == nil {
		if plan, err := session.ReadPlan(f.Dir.Plan()); err == nil {
			s = plan.Settings
		}
	}
	if !s.TLS.Enabled && !s.TLS.Named {
		return config.TLS{} // a ca.crt that happens to lie in the working directory is not believed
	}
	return s.TLS
}

// webTLS is for an address that begins with https://. It checks the host as a browser does, believes
// the cluster's authority besides the system's, and shows this machine's certificate if there is one.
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
func multinodeURL(info scheduler.MasterInfo) string {
	if info.Frontend == "" {
		return ""
	}
	return cmp.Or(info.FrontendURL, "http://"+info.Frontend) + multinode.Path + " (log in with `yr multinode login`)"
}

// systemBundles are where Debian's, Red Hat's, SUSE's and Alpine's families keep their authorities.
var systemBundles = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}

func multinodeBundle(login string) string { return filepath.Join(filepath.Dir(login), "ca.crt") }

// keepAuthorities writes the cluster's authority beside multinode's login. The system's go with it,
// since SSL_CERT_FILE, the only way to tell that client, replaces them for the whole program.
func keepAuthorities(w Where, login string, out *Output) error {
	all, _ := textfile.Read(w.ownFiles().CAFile) // a public authority's certificate needs none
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

// engineAt is DOCKER_HOST for multinode's URL. For HTTPS it has both clients believe what keepAuthorities wrote.
func engineAt(u *url.URL) (string, error) {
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
	return scheme + u.Host + port + u.Path + multinode.EnginePath, err
}
