//go:build long

package several

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const schemeSite = `
def site(environ, start_response):
    start_response("200 OK", [])
    return [(environ["wsgi.url_scheme"] + "://" + environ["HTTP_HOST"] + environ["PATH_INFO"]).encode()]
`

// visitSite follows the redirect from port 80 on new connections to a node, and returns the certificate's serial.
// It verifies the certificate as of its issue, because a busy machine may renew late; pkg/acme tests the times.
func visitSite(n *harness.Node, roots *x509.CertPool, host string) (serial string, _ error) {
	browser := http.Client{Timeout: harness.Patience, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // verified below
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return n.Host.Dial(ctx, strings.Replace(address, host, n.Host.Address, 1))
		},
	}}
	response, err := browser.Get("http://" + host + "/cart")
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); string(body) != "https://"+host+"/cart" {
		return "", fmt.Errorf("%s: %s", response.Status, body)
	}
	chain, intermediates := response.TLS.PeerCertificates, x509.NewCertPool()
	intermediates.AddCert(chain[len(chain)-1])
	_, err = chain[0].Verify(x509.VerifyOptions{
		DNSName: host, Roots: roots, Intermediates: intermediates, CurrentTime: chain[0].NotBefore,
	})
	return chain[0].SerialNumber.String(), err
}

func TestLongThreeNodesShareAndRenewCertificates(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 4)
	nodes, authority := c.Nodes[:3], c.Nodes[3]
	a := nodes[0]
	deploy := []string{"deploy", harness.Folder(t, map[string]string{"shop.py": schemeSite}) + "/shop.py:site", "--public"}
	dns := authority.Host.Address + " elsewhere.test\n"
	for _, n := range nodes { // whichever node orders, the challenge of NAME.test goes to the node NAME
		n.Token = tlsToken
		dns += n.Host.Address + " " + n.Name + ".test\n"
		deploy = append(deploy, "--host", n.Name+".test")
	}
	pebble := authority.StartPebble(authority.Host.Address, dns, 30*time.Second)
	c.StartMasters(1, pebble.Options...)
	c.Join(nodes[1:], pebble.Options...)
	require.Contains(t, a.MustYr(append(deploy, "--host", "elsewhere.test")...), "https://a.test")

	// visitAll returns the nodes that serve each certificate.
	visitAll := func() (map[string][]string, error) {
		served := map[string][]string{}
		for _, n := range nodes {
			for _, host := range []string{"a.test", "b.test", "c.test"} {
				serial, err := visitSite(n, pebble.Roots, host)
				if err != nil {
					return nil, fmt.Errorf("%s at %s: %w\n%s", host, n.Name, err, n.Yr("health").Out)
				}
				served[serial] = append(served[serial], n.Name)
			}
		}
		return served, nil
	}
	var first map[string][]string
	harness.Eventually(t, "one certificate for each host", func() (_ bool, state string) {
		var err error
		first, err = visitAll()
		return len(first) == 3, fmt.Sprint(first, err)
	})
	for _, n := range nodes {
		awaitHealth(t, n, `Problem: elsewhere.test has no certificate: .*connection refused`)
	}
	metrics := a.Command("curl", "-s", "--unix-socket", a.Session.APISocket, "http://yr/metrics").MustEnd()
	require.Contains(t, metrics, `yr_host_certificate_expiry_timestamp_seconds{host="elsewhere.test"} 0`)

	requests := 0
	harness.Eventually(t, "all nodes serve renewed certificates", func() (bool, string) {
		served, err := visitAll()
		require.NoError(t, err)
		requests += 9
		for serial := range first {
			if served[serial] != nil {
				return false, fmt.Sprint(served)
			}
		}
		return len(served) == 3, fmt.Sprint(served)
	})
	t.Logf("%d requests until the renewal, and none failed", requests)

	pebble.Kill() // from here on, certificates can only come from the records
	for i := range nodes {
		nodes[2-i].Stop()
	}
	c.Again(a)
	c.Again(nodes[1:]...)
	_, err := visitAll()
	require.NoError(t, err)
	awaitHealth(t, a, `the certificate of b.test is valid until .* cannot be renewed`)
}

func awaitHealth(t *testing.T, n *harness.Node, pattern string) {
	t.Helper()
	harness.Eventually(t, pattern, func() (bool, string) {
		out := n.Yr("health").Out
		return regexp.MustCompile(pattern).MatchString(out), out
	})
}
