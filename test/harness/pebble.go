package harness

import (
	"crypto/x509"
	"fmt"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/certs"
)

const pebbleConfig = `{"pebble": {
  "listenAddress": "%[1]s:14000", "managementListenAddress": "%[1]s:15000", "httpPort": 80, "tlsPort": 443,
  "certificate": "server.crt", "privateKey": "server.key", "retryAfter": {"authz": 1, "order": 1},
  "keyAlgorithm": "ecdsa", "profiles": {"default": {"validityPeriod": %[2]d}}}}`

const runPebble = `cd "$0"; mount --bind hosts /etc/hosts
PEBBLE_VA_NOSLEEP=1 PEBBLE_AUTHZREUSE=0 exec "$1" -config pebble.json`

// Pebble is Let's Encrypt's test server. It validates every order at port 80.
type Pebble struct {
	*Program
	Options []string       // of `yr start`, for ordering from it
	Roots   *x509.CertPool // verify what it issues
}

// StartPebble runs it at an address of this cluster's network, which must be a namespace of the test.
// hosts is its /etc/hosts, and life is how long its certificates are valid.
func (c *Cluster) StartPebble(address, hosts string, life time.Duration) *Pebble {
	t := c.t
	binary := filepath.Join(Root(), "build", "tools", "bin", "pebble")
	require.FileExists(t, binary, "run scripts/setup.sh pebble")
	dir := Folder(t, map[string]string{"hosts": hosts, "pebble.json": fmt.Sprintf(pebbleConfig, address, life/time.Second)})
	ca, err := certs.NewAuthority(dir, time.Now())
	require.NoError(t, err)
	pair, err := ca.Issue(certs.Request{Name: "pebble", Hosts: []string{address}, Now: time.Now()})
	require.NoError(t, err)
	require.NoError(t, pair.Write(dir+"/server.crt", dir+"/server.key"))

	p := &Pebble{Program: c.Command("unshare", "-m", "sh", "-ec", runPebble, dir, binary), Roots: x509.NewCertPool()}
	t.Cleanup(p.Kill)
	directory := "https://" + address + ":14000/dir"
	Eventually(t, "Pebble listens", func() (bool, string) {
		r := c.Command("curl", "-fsS", "--fail-early", "--noproxy", "*", "--cacert", dir+"/ca.crt",
			"https://"+address+":15000/roots/0", directory).Wait()
		return r.Code == 0 && p.Roots.AppendCertsFromPEM([]byte(r.Out)), r.Err
	})
	p.Options = []string{
		"--acme-email", "ada@shop.test",
		"-s", fmt.Sprintf("values.acme.directory=%q", directory), "-s", fmt.Sprintf("values.acme.ca_file=%q", dir+"/ca.crt"),
	}
	return p
}
