// Package yrcli implements the commands of openYuanrong's client for function services. `yr` has equivalent commands.
package yrcli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"strings"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/certs"
	"yr/pkg/discovery"
	"yr/pkg/session"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// Server holds the address and the connection options of a node.
type Server struct {
	Address       string // HOST:PORT; empty: the cluster of this machine
	Token         string
	CA, Cert, Key string // files
	Insecure      bool   // use TLS without verifying the certificate
	AuthType      string // "mutual", or "one-way": Cert is not presented

	Warnings *cli.Output // is told when the token is sent unencrypted; may be nil
}

const connecting = "connect"

// Connect returns a client, which the caller closes.
func (s Server) Connect() (*client.Client, error) {
	if s.Address == "" {
		info := cmp.Or(os.Getenv("YR_MASTER_INFO_PATH"), filepath.Join(discovery.CurrentPrefix(), session.MasterInfo))
		c, err := cli.Where{Prefix: filepath.Dir(info), Token: s.Token}.Ask()
		if err != nil {
			return nil, yr.E(connecting, yr.InitConnection, "no cluster runs under %s; name one with --server-address HOST:PORT", filepath.Dir(info))
		}
		return c, nil
	}
	address, secure := strings.CutPrefix(strings.TrimPrefix(strings.TrimSuffix(s.Address, "/"), "http://"), "https://")
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, yr.E(connecting, yr.ParamInvalid, "--server-address %.80q is not HOST:PORT", s.Address)
	}
	secure = secure || s.CA != "" || s.Insecure || port == "443"
	if !secure && (strings.HasPrefix(s.Address, "http://") || !cli.TokenUsesTLS(address, s.Token)) {
		cli.WarnOfPlainToken(s.Warnings, address, s.Token)
		return client.TCP(address, s.Token), nil
	}
	config, err := s.tls()
	if err != nil {
		return nil, err
	}
	cli.TrustTokenAuthority(config, address, s.Token)
	return client.TLS(address, s.Token, config), nil
}

func (s Server) tls() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: s.Insecure} //nolint:gosec // what --insecure asks for
	if s.CA != "" {
		text, err := textfile.Read(s.CA)
		if err != nil {
			return nil, yr.Wrap("--ca-cert", yr.ParamInvalid, err)
		}
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM(text) {
			return nil, yr.E(connecting, yr.ParamInvalid, "--ca-cert %q has no certificate in PEM; name the cluster's ca.crt", s.CA)
		}
	}
	switch {
	case s.AuthType != "mutual" && s.AuthType != "one-way":
		return nil, yr.E(connecting, yr.ParamInvalid, "--client-auth-type %.40q is neither mutual nor one-way", s.AuthType)
	case s.AuthType == "mutual" && s.Cert+s.Key != "":
		own, err := certs.LoadPair(s.Cert, s.Key)
		if err != nil {
			return nil, yr.Wrap("--client-cert and --client-key", yr.ParamInvalid, err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	return config, nil
}
