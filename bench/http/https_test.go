package http

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/test/harness"
)

// caddyfile has Caddy issue its own certificate, with the same kind of key, and keep a connection for each client.
const caddyfile = `{
	admin off
	skip_install_trust
	auto_https disable_redirects
	storage file_system %s
}
shop.test:8443 {
	tls internal
	reverse_proxy 127.0.0.1:%s {
		transport http {
			keepalive 4s
			keepalive_idle_conns_per_host 128
		}
	}
}
`

// BenchmarkHTTPS compares two instances behind the public port with two processes of uvicorn behind Caddy.
func BenchmarkHTTPS(b *testing.B) {
	const onYr, behindCaddy = "https://shop.test/", "https://shop.test:8443/"
	c := harness.New(b)
	c.MustStart(c.StartPebble("127.0.0.1", "127.0.0.1 shop.test\n", 24*time.Hour).Options...)
	c.MustYr("deploy", here+"/peers.py:app", "--public", "--host", "shop.test", "--min", "2", "--max", "2")

	serveUvicorn(b, c)
	file := filepath.Join(b.TempDir(), "Caddyfile")
	require.NoError(b, os.WriteFile(file, fmt.Appendf(nil, caddyfile, b.TempDir(), uvicornPort), 0o600))
	caddy := c.Command("caddy", "run", "--config", file)
	b.Cleanup(func() {
		caddy.Signal(syscall.SIGTERM)
		caddy.Wait()
	})

	r := rounds{}
	for round := range 1 + figures.Rounds() {
		for _, url := range []string{behindCaddy, onYr} {
			harness.Eventually(b, url, func() (bool, string) {
				got := c.Command("curl", "-ksS", "-d", event, url).Wait()
				return strings.Contains(got.Out, "hello yuanrong"), got.String()
			})
			rate, _ := wrk(b, url, clients, 0, "-d2s")
			_, latency := wrk(b, url, 1, 0)
			if round > 0 { // the first round warms up
				r.add(url, rate)
				r.add(url+" alone", latency)
			}
		}
	}
	table := figures.NewTable(os.Stdout)
	table.Row("uvicorn behind Caddy, HTTPS, 64 clients", "/s", r[behindCaddy], nil, "")
	table.Row("FastAPI on yr to uvicorn behind Caddy", "/s", r[onYr], r.ratio(onYr, behindCaddy), ">= 1")
	table.Row("uvicorn behind Caddy, one client, p50", "us", r[behindCaddy+" alone"], nil, "")
	table.Row("FastAPI on yr, one client, p50", "us", r[onYr+" alone"], nil, "")
	table.Print()
}
