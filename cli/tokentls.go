package cli

// TLS from the cluster's token: how a command connects to an address.

import (
	"crypto/tls"
	"net"
	"os"
	"slices"
	"time"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/discovery"
	"yr/pkg/edition"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// tlsProbeTimeout bounds the handshake that finds out whether a node has TLS.
const tlsProbeTimeout = 3 * time.Second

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
	if out == nil || token == "" || yr.VariableIsOn("YR_TRUSTED_NETWORK") || isThisMachine(host) {
		return
	}
	if !out.warnedOfPlainToken { // a command may connect several times
		out.warnedOfPlainToken = true
		out.Warnf("the token goes to %s unencrypted; start the cluster with --tls, "+
			"or set YR_TRUSTED_NETWORK=1 if no one else can read this network. %s", address, edition.TLS.Advice())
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

// clientTLS is how a command asks a daemon over TLS. The other end must have a
// certificate of the same authority; its name is not looked at, since nodes come
// and go by address.
func clientTLS(t config.TLS) (*tls.Config, error) {
	live, err := certs.Open(certs.Files{CA: t.CAFile, Cert: t.CertFile, Key: t.KeyFile}, certs.LiveOptions{})
	if err != nil {
		return nil, err
	}
	return live.Client()
}
