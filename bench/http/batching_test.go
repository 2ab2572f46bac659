package http

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/test/harness"
)

// embed has 64 clients ask for the embedding of a sentence for five seconds. p99 is in milliseconds.
func embed(b *testing.B, url string) (rate, p99 float64) {
	script := filepath.Join(b.TempDir(), "embed.lua")
	require.NoError(b, os.WriteFile(script, []byte(`wrk.method, wrk.body = "POST", '{"text": "how do I reset my password"}'
function done(s, latency) print("=", s.requests / s.duration * 1e6, latency:percentile(99) / 1e3, s.errors.status + s.errors.read) end`), 0o600))
	out, err := exec.CommandContext(b.Context(), "wrk", "-t1", fmt.Sprint("-c", clients), "-d5s", "--timeout", "10s", "-s", script, url).Output()
	require.NoError(b, err)
	failed := 0
	_, figures, _ := strings.Cut(string(out), "\n=")
	_, err = fmt.Sscan(figures, &rate, &p99, &failed)
	require.NoError(b, err, "%s", out)
	require.Zero(b, failed, "%s", out)
	return rate, p99
}

// Each side has one process with both cores, and runs alone. `make bench-batching` gives it the model.
func BenchmarkBatching(b *testing.B) {
	model := os.Getenv("YR_BENCH_MODEL")
	if model == "" {
		b.Skip("type `make bench-batching`")
	}
	c, r := harness.Start(b), rounds{}
	measure := func(side, url string) {
		embed(b, url)
		for range figures.Rounds() {
			rate, p99 := embed(b, url)
			r.add(side, rate)
			r.add(side+" p99", p99)
		}
	}
	for side, size := range map[string]string{"unbatched": "1", "batched": "32"} {
		c.MustYr("deploy", filepath.Join(harness.Root(), "examples/services/embeddings.py:handler"), "--cpu", "2000", "--memory", "1024", "--max", "1",
			"-e", "MODEL="+model, "-e", "BATCH_SIZE="+size)
		measure(side, "http://"+c.Frontend().Address+"/invocations/default/default/embeddings/")
		c.MustYr("undeploy", "embeddings")
	}
	serve := c.Command("env", "RAY_USAGE_STATS_ENABLED=0", "RAY_TMPDIR="+b.TempDir(), "MODEL="+model, "PYTHONPATH="+filepath.Join(harness.Root(), "sdk/python"),
		harness.Python(b), filepath.Join(here, "embeddings_peer.py"), servePort)
	defer serve.Wait()
	defer serve.Tell("")
	serve.Says("serving")
	measure("serve", "http://127.0.0.1:"+servePort+"/")

	table := figures.NewTable(os.Stdout)
	table.Row("MiniLM, unbatched", "/s", r["unbatched"], nil, "")
	table.Row("MiniLM on Ray Serve, batched", "/s", r["serve"], nil, "")
	table.Row("batched to unbatched", "/s", r["batched"], r.ratio("batched", "unbatched"), ">= 5")
	table.Row("batched to Ray Serve", "/s", r["batched"], r.ratio("batched", "serve"), ">= 1")
	table.Row("p99 to Ray Serve", "ms", r["batched p99"], r.ratio("batched p99", "serve p99"), "<= 1")
	table.Print()
}
