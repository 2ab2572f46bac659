package acme

// What visitors reach: the handshake of the HTTPS port, and the HTTP port. Neither of them causes an order.

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"yr/pkg/certs"
)

// handshakeWait is how long a handshake waits for a host's first certificate. It is within the gateway's timeout.
const handshakeWait = 4 * time.Second

// TLS returns the configuration of the HTTPS port. fallback, which may be nil, is the port's configuration without
// ACME. It serves the names that have no certificate, and if it requires client certificates, all hosts do.
func (c *Certificates) TLS(fallback func() *tls.Config) *tls.Config {
	port := certs.WebServer() // its keys of session tickets serve all hosts
	port.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		cfg := certs.WebServer()
		if fallback != nil {
			cfg = fallback()
		}
		if cert := c.certificate(hello.ServerName); cert != nil {
			if cfg.ClientAuth != tls.RequireAndVerifyClientCert {
				cfg = certs.WebServer() // a browser would ask its user for an optional certificate
			}
			cfg.Certificates = []tls.Certificate{*cert}
		}
		return cfg, nil
	}
	return port
}

func (c *Certificates) certificate(host string) *tls.Certificate {
	c.mu.Lock()
	s := c.sites[strings.ToLower(host)]
	c.mu.Unlock()
	if s == nil {
		return nil
	}
	select {
	case <-s.settled:
	case <-time.After(handshakeWait):
	}
	cert, _ := s.current()
	return cert
}

// Redirect answers the challenges of any node's orders, and sends all other requests to HTTPS.
func (c *Certificates) Redirect(w http.ResponseWriter, r *http.Request) {
	if c.issuer.HandleHTTPChallenge(w, r) {
		return
	}
	asked := url.URL{Host: r.Host}
	if asked.Hostname() == "" || !strings.HasPrefix(r.URL.RequestURI(), "/") {
		http.Error(w, "This port only redirects to HTTPS, and needs a host and a path.", http.StatusBadRequest)
		return
	}
	port := strconv.Itoa(c.opt.HTTPSPort)
	if isForwarded := asked.Port() == "" && c.opt.HTTPPort.Number != 80; isForwarded {
		port = "443" // a router has forwarded port 80, so it forwards this one too
	}
	host := strings.TrimSuffix(net.JoinHostPort(asked.Hostname(), port), ":443")
	w.Header().Set("Location", "https://"+host+r.URL.RequestURI())
	w.Header().Set("Connection", "close")
	w.WriteHeader(http.StatusPermanentRedirect)
}
