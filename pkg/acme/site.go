package acme

// The certificate of one host. Every node runs the same loop, and the first to claim the host's record orders.

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/caddyserver/certmagic"

	"yr/pkg/certs"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	hostsPrefix = "acme/hosts/" // AUTHORITY/HOST: a record as JSON

	orderTimeout   = 2 * time.Minute
	recordsTimeout = 5 * time.Second
	// claimTime is when another node takes over the order of a node that has died.
	claimTime = orderTimeout + time.Minute
	// The pause after a failed order doubles from firstRetry to lastRetry, because authorities limit failures.
	firstRetry, lastRetry = time.Minute, time.Hour
	// pollInterval is how often a node reads the record of a certificate that is missing or due.
	pollInterval = time.Second
	// maxSleep bounds the wait for a renewal, because timers stand still while a machine is suspended.
	maxSleep = 10 * time.Minute
	// retention is how long a record outlives its certificate. A host that is deployed again needs no new order.
	retention = 7 * 24 * time.Hour
)

// record is what the nodes share about a host.
type record struct {
	Cert         []byte    `json:"cert,omitempty"` // the chain, PEM
	Key          []byte    `json:"key,omitempty"`
	ClaimedUntil time.Time `json:"claimed_until,omitzero"` // a node is ordering
	RetryAt      time.Time `json:"retry_at,omitzero"`      // no order begins earlier
	Failures     int       `json:"failures,omitempty"`     // in a row
	Error        string    `json:"error,omitempty"`        // of the last order
}

// certificate returns nil if the record has no usable one.
func (r *record) certificate() *tls.Certificate {
	cert, err := tls.X509KeyPair(r.Cert, r.Key)
	if err != nil {
		return nil
	}
	return &cert
}

// site is this node's view of a host.
type site struct {
	host, key string
	stop      context.CancelFunc
	settled   chan struct{} // closed when there is a certificate, or none is to be expected soon
	settle    sync.Once

	// firstSeen is the record's revision when this node began to serve the host. The pause of that revision is
	// skipped, so that a restart retries at once. Only maintain uses it.
	firstSeen *durable.Revision

	mu      sync.Mutex
	cert    *tls.Certificate
	failure string
}

func (c *Certificates) maintain(ctx context.Context, s *site) {
	for {
		pause, err := c.check(ctx, s)
		if err != nil {
			s.update(nil, "the masters' records are unavailable: "+err.Error())
			pause = pollInterval
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// check loads the host's record, orders a certificate if one is due, and returns the pause until the next check.
func (c *Certificates) check(ctx context.Context, s *site) (time.Duration, error) {
	reading, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	stored, _, err := c.opt.Records.Get(reading, s.key)
	if err != nil {
		return 0, err
	}
	if s.firstSeen == nil {
		s.firstSeen = &stored.Revision
	}
	var r record
	_ = json.Unmarshal(stored.Value, &r) // an order replaces a missing or damaged record
	cert, now := r.certificate(), time.Now()
	if cert != nil || r.Error != "" {
		s.update(cert, r.Error)
	}
	if cert != nil && now.Before(renewalTime(cert.Leaf)) {
		return min(renewalTime(cert.Leaf).Sub(now), maxSleep), nil
	}
	isPaused := now.Before(r.RetryAt) && stored.Revision != *s.firstSeen
	if isPaused || now.Before(r.ClaimedUntil) {
		return pollInterval, nil
	}
	return 0, c.renew(ctx, s, r, stored.Revision)
}

// renewalTime is when a third of a certificate's lifetime is left.
func renewalTime(leaf *x509.Certificate) time.Time {
	return leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / 3)
}

// renew claims the record, orders, and stores the outcome. It does nothing if another node was first.
func (c *Certificates) renew(ctx context.Context, s *site, r record, revision durable.Revision) error {
	select {
	case c.orders <- struct{}{}:
		defer func() { <-c.orders }()
	case <-ctx.Done():
		return nil
	}
	r.ClaimedUntil = time.Now().Add(claimTime)
	claim, err := c.save(ctx, s, r, revision)
	if err != nil || !claim.OK {
		return err
	}
	ordering, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	pair, err := c.issue(ordering, s.host)
	r.ClaimedUntil = time.Time{}
	switch {
	case err == nil:
		c.opt.Log.Info().Str("host", s.host).Msg("a certificate was issued")
		r = record{Cert: pair.Cert, Key: pair.Key}
		if cert := r.certificate(); cert == nil || time.Now().After(renewalTime(cert.Leaf)) {
			r.Error, r.RetryAt = "the new certificate is unusable or already due; check the clock", time.Now().Add(lastRetry)
		}
	case ctx.Err() == nil:
		c.opt.Log.Warn().Err(err).Str("host", s.host).Msg("no certificate was issued")
		r.RetryAt = time.Now().Add(min(firstRetry<<min(r.Failures, 10), lastRetry))
		r.Error = fmt.Sprintf("%.1000s (next attempt at %s)", err, r.RetryAt.UTC().Format(time.RFC3339))
		r.Failures++
	}
	s.update(r.certificate(), r.Error)
	for { // authorities limit repeated orders, so the outcome must outlast an election
		if _, err = c.save(ctx, s, r, claim.Revision); err == nil || !retry.Sleep(ordering, pollInterval) {
			return err
		}
	}
}

// save writes the record if it still has that revision. It also does so on a stopping node.
func (c *Certificates) save(ctx context.Context, s *site, r record, revision durable.Revision) (durable.Result, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordsTimeout)
	defer cancel()
	ttl := retention
	if cert := r.certificate(); cert != nil {
		ttl += min(max(time.Until(cert.Leaf.NotAfter), 0), durable.MaxTTL-retention)
	}
	value, _ := json.Marshal(r) // it has only plain values
	return c.opt.Records.Apply(ctx, durable.Txn{
		If: []durable.Condition{{Key: s.key, Revision: revision}},
		Do: []durable.Write{{Key: s.key, Value: value, TTL: ttl}},
	})
}

// order asks the authority for a certificate with a new key.
func (c *Certificates) order(ctx context.Context, host string) (pair certs.Pair, _ error) {
	if err := c.issuer.PreCheck(ctx, []string{host}, false); err != nil {
		return pair, err
	}
	key, err := certmagic.DefaultKeyGenerator.GenerateKey()
	if err != nil {
		return pair, err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: []string{host}}, key)
	if err != nil {
		return pair, err
	}
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return pair, err
	}
	issued, err := c.issuer.Issue(ctx, request)
	if err != nil {
		return pair, err
	}
	pair.Cert = issued.Certificate
	pair.Key, err = certmagic.PEMEncodePrivateKey(key)
	return pair, err
}

// update keeps the present certificate if cert is nil.
func (s *site) update(cert *tls.Certificate, failure string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if cert != nil {
		s.cert = cert
	}
	s.failure = failure
	s.settle.Do(func() { close(s.settled) })
}

func (s *site) current() (cert *tls.Certificate, failure string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cert, s.failure
}

// finding returns nil if all is well.
func (s *site) finding() *yr.Finding {
	f := &yr.Finding{
		Check:  "certificates",
		Advice: "check that the name leads to port 80 of nodes with ACME; a restart of one of them retries at once",
	}
	switch cert, failure := s.current(); {
	case !isDomain(s.host):
		f.Found = fmt.Sprintf("the host %q gets no certificate, because it is not a domain name", s.host)
		f.Advice = "deploy the application with each of its names, such as shop.example.com"
	case cert == nil && failure == "":
		f.Found, f.Advice = "the certificate of "+s.host+" is being ordered", "wait a minute"
	case cert == nil:
		f.Problem, f.Found = true, s.host+" has no certificate: "+failure
	case failure != "":
		f.Problem = time.Now().After(cert.Leaf.NotAfter)
		f.Found = fmt.Sprintf("the certificate of %s is valid until %s, and cannot be renewed: %s",
			s.host, cert.Leaf.NotAfter.UTC().Format(time.RFC3339), failure)
	case time.Now().After(cert.Leaf.NotAfter):
		f.Problem, f.Found = true, "the certificate of "+s.host+" has expired, and a new one is being ordered"
	default:
		return nil
	}
	return f
}
