package cli

// TLS from the cluster's token: the certificate of a starting node, and how a command connects to an address.

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/discovery"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

const (
	// tlsDir is the folder of the data directory with the node's certificate. Each start writes it again.
	tlsDir = "tls"
	// tlsProbeTimeout bounds the handshake that finds out whether a node has TLS.
	tlsProbeTimeout = 3 * time.Second
)

// issueCertificate turns TLS on if --tls or the token asks for it. Configured certificates take precedence.
func (opt *StartOptions) issueCertificate(s *config.Settings, out *Output) error {
	dir := filepath.Join(s.DataDir, tlsDir)
	tokenAsks := certs.RequiresTLS(s.Token) && !opt.Temporary && !opt.DataService
	switch {
	case s.TLS.Enabled:
		return nil
	case !s.TLSFromToken && !tokenAsks:
		if exists(dir) {
			out.Warnf("this node ran with --tls before, and now starts without encryption; add --tls, or delete %s", dir)
		}
		return nil
	case s.TLS.Named:
		return yr.E("start", yr.ParamInvalid, "--tls or the token asks for certificates from the token, but "+
			"values.fs.tls names files; remove those keys, or set values.fs.tls.enable=true to use the files")
	}
	identity, err := certs.ForNode(s.Token, string(s.NodeID), ownHosts(s))
	if err != nil {
		return err
	}
	files, err := identity.Write(dir)
	if err != nil {
		return err
	}
	opt.Config, err = opt.Config.UseTokenFiles(s, files)
	return err
}

// ownHosts lists the names by which clients that compare host names, such as curl, may reach this node.
func ownHosts(s *config.Settings) []string {
	hosts := []string{s.HostIP, s.LocalIP, "127.0.0.1", "localhost"}
	if name, _ := os.Hostname(); name != "" {
		hosts = append(hosts, name)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// masterTLS is the configuration with which a node that has not started yet asks a master.
func masterTLS(c *config.Config) (*tls.Config, error) {
	s, err := c.Settings()
	if err != nil {
		return nil, err
	}
	if pin, required := tokens.Authority(s.Token); pin != "" && (required || s.TLSFromToken) && !s.TLS.Enabled {
		return pin.Client(), nil
	}
	files, err := c.TLSFiles()
	if err != nil {
		return nil, err
	}
	return clientTLS(files)
}

// chooseTLS returns the configuration for sending a token to an address, or nil for plain HTTP.
func (w Where) chooseTLS(address, token string, configured config.TLS) (*tls.Config, error) {
	scheme, _ := discovery.SplitScheme(w.Address)
	wanted := scheme == "https" || scheme == "" && w.CA != ""
	switch {
	case scheme == "http":
		return nil, nil
	case configured.Enabled && scheme != "https":
		return clientTLS(configured)
	case !wanted && !TokenUsesTLS(address, token):
		return nil, nil
	}
	files := config.TLS{CAFile: w.CA}
	if w.Config != nil {
		files = w.localTLSFiles()
	}
	secure := webTLS(files)
	TrustTokenAuthority(secure, address, token)
	return secure, nil
}

// TrustTokenAuthority adds the authority of a token's cluster to a client's configuration.
func TrustTokenAuthority(secure *tls.Config, address, token string) {
	if pin, _ := tokens.Authority(token); pin != "" && !secure.InsecureSkipVerify {
		host, _, _ := net.SplitHostPort(address)
		pin.AddTo(secure, host)
	}
}

// TokenUsesTLS reports whether the token requires TLS, or else whether the node has a certificate from that token.
func TokenUsesTLS(address, token string) bool {
	pin, required := tokens.Authority(token)
	if required || pin == "" {
		return required
	}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: tlsProbeTimeout}, "tcp", address, pin.Client())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// WarnOfPlainToken warns if a token is about to go to another machine in plain HTTP. out may be nil.
func WarnOfPlainToken(out *Output, address, token string) {
	host, _, _ := net.SplitHostPort(address)
	if out == nil || token == "" || os.Getenv("YR_TRUSTED_NETWORK") == "1" || isThisMachine(host) {
		return
	}
	if !out.warnedOfPlainToken { // a command may connect several times
		out.warnedOfPlainToken = true
		out.Warnf("the token goes to %s unencrypted; start the cluster with --tls, "+
			"or set YR_TRUSTED_NETWORK=1 if no one else can read this network", address)
	}
}

func isThisMachine(host string) bool {
	ip := net.ParseIP(host)
	if name, _ := os.Hostname(); host == name || host == "localhost" || ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
