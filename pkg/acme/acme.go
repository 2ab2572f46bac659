// Package acme gives the hosts of web applications certificates from an ACME authority such as Let's Encrypt.
//
// CertMagic keeps the account, places orders, and lets any node answer a challenge. This package decides when to order,
// with one record for each host (site.go). CertMagic's own background renewal is not used: it stores a key and its
// certificate in separate writes, shows a failure on one node only, and goes on retrying for a host that was removed.
package acme

import (
	"context"
	"crypto/x509"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/caddyserver/certmagic"
	"github.com/rs/zerolog"
	"go.uber.org/zap"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// maxOrders is how many orders a node places at a time.
const maxOrders = 4

// Registry knows the hosts of the deployed applications.
type Registry interface {
	Hosts() []string
	Changed() <-chan struct{} // closed at the next change
}

// Options configure Certificates. The caller serves Redirect at the HTTP port, and TLS at the HTTPS port.
type Options struct {
	config.ACME
	HTTPSPort int
	Registry  Registry
	Records   durable.Store // must encrypt the records under "acme/"
	Log       zerolog.Logger
}

// Certificates keeps a certificate for each host in this node's memory, and orders those that are missing or due.
type Certificates struct {
	opt    Options
	cache  *certmagic.Cache // stays empty, but an issuer needs one
	issuer *certmagic.ACMEIssuer
	issue  func(ctx context.Context, host string) (certs.Pair, error)
	orders chan struct{} // has an element for each running order

	stop    context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex
	sites map[string]*site // by host
}

// New makes closed Certificates.
func New(o Options) *Certificates {
	c := &Certificates{opt: o, orders: make(chan struct{}, maxOrders), sites: map[string]*site{}}
	c.issue = c.order
	return c
}

// Open begins to follow the registry. It does not wait for the authority.
func (c *Certificates) Open(ctx context.Context) error {
	roots, err := readRoots(c.opt.CAFile)
	if err != nil {
		return err
	}
	var magic *certmagic.Config
	c.cache = certmagic.NewCache(certmagic.CacheOptions{
		GetConfigForCert: func(certmagic.Certificate) (*certmagic.Config, error) { return magic, nil }, Logger: zap.NewNop(),
	})
	magic = certmagic.New(c.cache, certmagic.Config{Storage: &storage{records: c.opt.Records}, Logger: zap.NewNop()})
	c.issuer = certmagic.NewACMEIssuer(magic, certmagic.ACMEIssuer{
		CA: c.opt.Directory, Email: c.opt.Email, Agreed: true, TrustedRoots: roots, Logger: zap.NewNop(),
		// CertMagic finds this port in use, and leaves the challenges to Redirect.
		ListenHost: c.opt.ListenIP, AltHTTPPort: c.opt.HTTPPort.Number, DisableTLSALPNChallenge: true,
	})
	magic.Issuers = []certmagic.Issuer{c.issuer}

	ctx, c.stop = context.WithCancel(context.WithoutCancel(ctx))
	changed := c.updateSites(ctx)
	c.running.Go(func() {
		for {
			select {
			case <-changed:
				changed = c.updateSites(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return nil
}

// Close cancels the running orders, so that other nodes can take them over.
func (c *Certificates) Close(context.Context) error {
	if c.stop != nil {
		c.stop()
		c.running.Wait()
		c.cache.Stop()
		c.stop = nil
	}
	return nil
}

// readRoots returns nil, which means the system's authorities, if no file is named.
func readRoots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	text, err := textfile.Read(file)
	if err != nil {
		return nil, yr.Wrap("values.acme.ca_file", yr.ParamInvalid, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, yr.E("values.acme.ca_file", yr.ParamInvalid,
			"%s has no PEM certificate; name the authority of the ACME server's own certificate", file)
	}
	return roots, nil
}

// updateSites starts and stops a goroutine for each host, and returns the signal of the registry's next change.
func (c *Certificates) updateSites(ctx context.Context) <-chan struct{} {
	changed, hosts := c.opt.Registry.Changed(), c.opt.Registry.Hosts()
	c.mu.Lock()
	defer c.mu.Unlock()
	removed := maps.Clone(c.sites)
	for _, host := range hosts {
		delete(removed, host)
		if c.sites[host] != nil {
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		s := &site{host: host, key: hostsPrefix + c.issuer.IssuerKey() + "/" + host, stop: stop, settled: make(chan struct{})}
		c.sites[host] = s
		if isDomain(host) {
			c.running.Go(func() { c.maintain(ctx, s) })
		} else {
			s.update(nil, "")
		}
	}
	for host, s := range removed {
		s.stop()
		delete(c.sites, host)
	}
	return changed
}

// isDomain is false for "*", addresses, and names such as localhost, for which nothing is ordered.
func isDomain(host string) bool { return strings.Contains(host, ".") && net.ParseIP(host) == nil }

// Findings reports the hosts that have no valid certificate, or whose renewal fails. c may be nil.
func (c *Certificates) Findings() (findings []yr.Finding) {
	for _, s := range c.sortedSites() {
		if f := s.finding(); f != nil {
			findings = append(findings, *f)
		}
	}
	return findings
}

// Expiries returns when the certificate of each domain expires, in Unix seconds; 0 if it has none. c may be nil.
func (c *Certificates) Expiries() map[string]int64 {
	expiries := map[string]int64{}
	for _, s := range c.sortedSites() {
		if cert, _ := s.current(); cert != nil {
			expiries[s.host] = cert.Leaf.NotAfter.Unix()
		} else if isDomain(s.host) {
			expiries[s.host] = 0
		}
	}
	return expiries
}

func (c *Certificates) sortedSites() []*site {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Values(c.sites), func(a, b *site) int { return strings.Compare(a.host, b.host) })
}
