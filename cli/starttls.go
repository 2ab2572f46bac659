//go:build linux && !client

package cli

// The certificates with which a node starts.

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"slices"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// tlsDir is the folder of the data directory with the node's certificate. Each start writes it again.
const tlsDir = datadir.TLSDir

// issueCertificate turns TLS on if --tls, the token or the edition asks for it.
// Configured certificates take precedence.
func (opt *StartOptions) issueCertificate(s *config.Settings) error {
	dir := filepath.Join(s.DataDir, tlsDir)
	tokenAsks := certs.RequiresTLS(s.Token) && !opt.Temporary && !opt.DataService
	switch {
	case s.TLS.Enabled:
		return nil
	case !s.TLSFromToken && !tokenAsks:
		return nil
	case s.TLS.Named:
		return yr.E("start", yr.ParamInvalid, "the edition, --tls or the token asks for certificates from the token, but "+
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

// warnOfDroppedTLS is for a start that has succeeded, because one that fails may repeat itself with TLS.
func warnOfDroppedTLS(s *config.Settings, out *Output) {
	if dir := filepath.Join(s.DataDir, tlsDir); !s.TLS.Enabled && exists(dir) {
		out.Warnf("this node ran with --tls before, and now starts without encryption; add --tls, or delete %s", dir)
	}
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
	pin, required := tokens.Authority(s.Token)
	if pin != "" && (required || s.TLSFromToken) && !s.TLS.Enabled {
		return pin.Client(), nil
	}
	files, err := c.TLSFiles()
	if hasNoFiles := err != nil && !s.TLS.Named; hasNoFiles && pin != "" { // the cluster's edition may have brought TLS
		return pin.Client(), nil
	}
	if err != nil {
		return nil, err
	}
	return clientTLS(files)
}
