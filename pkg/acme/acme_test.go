package acme

// These tests run on a simulated clock with a local authority. test/several has those with a real ACME server.

import (
	"context"
	"crypto/tls"
	"errors"
	"io/fs"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/secrets"
)

const shop = "shop.test"

// cluster has the registry, the records and the authority of several nodes.
type cluster struct {
	t            *testing.T
	raw, records durable.Store
	ca           *certs.Authority
	begun        time.Time

	mu      sync.Mutex
	hosts   []string
	changed chan struct{}
	refusal error
	ordered []int // minutes since begun
}

func simulate(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		raw := engine.NewMemory()
		require.NoError(t, raw.Open(t.Context()))
		t.Cleanup(func() { _ = raw.Close(context.Background()) })
		records := secrets.New(secrets.Options{Records: raw, Token: "token", KeyFile: t.TempDir() + "/key"})
		ca, err := certs.NewAuthority(t.TempDir(), time.Now())
		require.NoError(t, err)
		test(t, &cluster{
			t: t, raw: raw, records: records, ca: ca, begun: time.Now(), hosts: []string{shop}, changed: make(chan struct{}),
		})
	})
}

func (c *cluster) Hosts() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hosts
}

func (c *cluster) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *cluster) deploy(hosts ...string) {
	c.mu.Lock()
	close(c.changed)
	c.hosts, c.changed = hosts, make(chan struct{})
	c.mu.Unlock()
	synctest.Wait()
}

func (c *cluster) refuse(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refusal = err
}

// ordersAfter lets time pass, and returns the minutes of all orders.
func (c *cluster) ordersAfter(d time.Duration) []int {
	time.Sleep(d)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ordered
}

// issue takes a second. A certificate is valid from an hour ago for three hours, so it is due in one.
func (c *cluster) issue(ctx context.Context, host string) (certs.Pair, error) {
	time.Sleep(time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ordered = append(c.ordered, int(time.Since(c.begun).Minutes()))
	if err := errors.Join(c.refusal, ctx.Err()); err != nil {
		return certs.Pair{}, err
	}
	return c.ca.Issue(certs.Request{Name: host, Hosts: []string{host}, Life: 2 * time.Hour, Now: time.Now()})
}

func (c *cluster) start() *Certificates {
	n := New(Options{ACME: config.ACME{Directory: "https://127.0.0.1"}, Registry: c, Records: c.records})
	n.issue = c.issue
	require.NoError(c.t, n.Open(c.t.Context()))
	c.t.Cleanup(func() { _ = n.Close(context.Background()) })
	return n
}

func TestNodesOrderOnceAndRenewAfterTwoThirds(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b := c.start(), c.start()
		first := a.certificate("SHOP.test").Leaf
		require.Equal(t, first, b.certificate(shop).Leaf)
		require.Equal(t, []int{0, 60}, c.ordersAfter(61*time.Minute))
		second := a.certificate(shop).Leaf
		require.NotEqual(t, first.PublicKey, second.PublicKey)
		require.Equal(t, map[string]int64{shop: second.NotAfter.Unix()}, b.Expiries())
		require.Empty(t, b.Findings())
	})
}

func TestPrivateKeysAreStoredEncrypted(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		c.start()
		c.ordersAfter(time.Minute)
		require.NoError(t, (&storage{records: c.records}).Store(t.Context(), "account.key", []byte("key")))
		page, err := c.raw.Range(t.Context(), "acme/", durable.PrefixEnd("acme/"), 0)
		require.NoError(t, err)
		require.Len(t, page.Records, 2)
		for _, r := range page.Records {
			require.Equal(t, "\x00yrseal1", string(r.Value[:8]))
		}
	})
}

func TestFailuresBackOffOnAllNodesUntilARestart(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		c.refuse(errors.New("no such name"))
		a, b := c.start(), c.start()
		require.Equal(t, []int{0, 1, 3, 7, 15, 31, 63, 123}, c.ordersAfter(125*time.Minute))
		for _, n := range []*Certificates{a, b} {
			require.Contains(t, n.Findings()[0].Found, "shop.test has no certificate: no such name")
		}
		c.refuse(nil)
		c.start()
		require.Len(t, c.ordersAfter(time.Minute), 9)
		require.Empty(t, a.Findings())
	})
}

func TestAFailedRenewalKeepsTheCertificate(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		n := c.start()
		first := n.certificate(shop).Leaf
		c.refuse(errors.New("down"))
		c.ordersAfter(61 * time.Minute)
		require.Equal(t, first, n.certificate(shop).Leaf)
		require.False(t, n.Findings()[0].Problem)
		c.ordersAfter(time.Hour)
		require.True(t, n.Findings()[0].Problem)
	})
}

func TestAnotherNodeTakesOverAnOrder(t *testing.T) {
	t.Run("of a stopped node, at once", func(t *testing.T) {
		simulate(t, func(t *testing.T, c *cluster) {
			stopped := c.start()
			synctest.Wait()
			other := c.start()
			require.NoError(t, stopped.Close(t.Context()))
			require.NotNil(t, other.certificate(shop))
		})
	})
	t.Run("of a dead node, when its claim ends", func(t *testing.T) {
		simulate(t, func(t *testing.T, c *cluster) {
			_, err := durable.Put(t.Context(), c.records, "acme/hosts/127.0.0.1/"+shop,
				[]byte(`{"claimed_until": "2000-01-01T00:03:00Z"}`))
			require.NoError(t, err)
			require.Nil(t, c.start().certificate(shop))
			require.Equal(t, []int{3}, c.ordersAfter(5*time.Minute))
		})
	})
}

func TestOnlyDeployedDomainsAreOrdered(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		n := c.start()
		first := n.certificate(shop).Leaf
		c.deploy()
		require.Nil(t, n.certificate(shop))
		c.deploy(shop)
		require.Equal(t, first, n.certificate(shop).Leaf)
		c.deploy("*", "localhost", "127.0.0.1")
		require.Nil(t, n.certificate("other.test"))
		require.Equal(t, []int{0}, c.ordersAfter(61*time.Minute))
		require.Len(t, n.Findings(), 3)
	})
}

func TestOnlyRequiredClientCertificatesAreAskedFor(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		n := c.start()
		asks := func(configured tls.ClientAuthType, host string) tls.ClientAuthType {
			port := n.TLS(func() *tls.Config { return &tls.Config{ClientAuth: configured} })
			cfg, err := port.GetConfigForClient(&tls.ClientHelloInfo{ServerName: host})
			require.NoError(t, err)
			return cfg.ClientAuth
		}
		require.Equal(t, tls.RequireAndVerifyClientCert, asks(tls.RequireAndVerifyClientCert, shop))
		require.Equal(t, tls.NoClientCert, asks(tls.VerifyClientCertIfGiven, shop))
		require.Equal(t, tls.VerifyClientCertIfGiven, asks(tls.VerifyClientCertIfGiven, "other.test"))
	})
}

func TestRedirect(t *testing.T) {
	for _, c := range []struct {
		http, https int
		from, to    string
	}{
		{80, 443, "http://shop.test/a%2Fb?c=d", "https://shop.test/a%2Fb?c=d"},
		{80, 443, "http://[::1]//other.test", "https://[::1]//other.test"},
		{80, 8443, "http://shop.test/", "https://shop.test:8443/"},
		{8080, 8443, "http://shop.test:8080/", "https://shop.test:8443/"},
		{8080, 8443, "http://shop.test/", "https://shop.test/"},
		{80, 443, "*", ""},
	} {
		w := httptest.NewRecorder()
		n := New(Options{ACME: config.ACME{HTTPPort: config.Port{Number: c.http}}, HTTPSPort: c.https})
		n.Redirect(w, httptest.NewRequest("POST", c.from, nil))
		require.Equal(t, c.to, w.Header().Get("Location"))
	}
}

func TestStorage(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, ctx := &storage{records: c.records}, &storage{records: c.records}, t.Context()
		for _, key := range []string{"users/ada/key", "users/ada/meta", "users/bob/key", "users2"} {
			require.NoError(t, a.Store(ctx, key, []byte(key)))
		}
		users, err := b.List(ctx, "users", false)
		require.NoError(t, err)
		require.Equal(t, []string{"users/ada", "users/bob"}, users)
		require.True(t, b.Exists(ctx, "users/bob"))
		require.NoError(t, a.Delete(ctx, "users/bob/key"))
		_, err = b.Stat(ctx, "users/bob")
		require.ErrorIs(t, err, fs.ErrNotExist)

		require.NoError(t, a.Lock(ctx, "account"))
		require.NoError(t, b.Lock(ctx, "account"), "it expires")
		require.NoError(t, a.Unlock(ctx, "account"))
		brief, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		require.Error(t, a.Lock(brief, "account"), "b still holds it")
	})
}
