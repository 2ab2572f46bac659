package http

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/bench/figures"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

const (
	clients  = 64
	openRate = 2000 // requests a second that arrive whether or not others were answered
	event    = `{"name":"yuanrong"}`
	large    = 1 << 20
	// The ports of peers, in this run's own network.
	uvicornPort, servePort, nginxPort = "8001", "8002", "8003"
)

var here = filepath.Join(harness.Root(), "bench", "http")

// rounds holds what was measured, by name.
type rounds map[string][]float64

func (r rounds) add(name string, value float64) { r[name] = append(r[name], value) }

func (r rounds) ratio(name, to string) (ratios []float64) {
	for i, value := range r[name] {
		ratios = append(ratios, value/r[to][i])
	}
	return ratios
}

// wrk returns requests a second, and their median in microseconds.
func wrk(b *testing.B, url string, connections, padding int, more ...string) (rate, p50 float64) {
	script := filepath.Join(b.TempDir(), "post.lua")
	require.NoError(b, os.WriteFile(script, fmt.Appendf(nil, `
wrk.method, wrk.body = "POST", '{"name":"yuanrong","pad":"' .. string.rep("x", %d) .. '"}'
function done(s, latency) print("=", s.requests / s.duration * 1e6, latency:percentile(50), s.errors.status + s.errors.read) end`, padding), 0o600))
	out, err := exec.Command("wrk", slices.Concat([]string{"-t1", "-d1s", fmt.Sprint("-c", connections), "-s", script}, more, []string{url})...).CombinedOutput()
	require.NoError(b, err, string(out))
	var failed int
	_, err = fmt.Sscan(string(out[strings.LastIndex(string(out), "=")+1:]), &rate, &p50, &failed)
	require.True(b, err == nil && failed == 0, string(out))
	return rate, p50
}

// vegeta returns the median and the 99th percentile at a rate of arrivals, in microseconds.
func vegeta(b *testing.B, url string, rate int) (p50, p99 float64) {
	out, err := exec.Command("bash", "-c", fmt.Sprintf(
		`echo POST %s | vegeta attack -rate %d -duration 1s -body <(echo '%s') >%[4]s && vegeta report -type json %[4]s`, url, rate, event, b.TempDir()+"/results")).Output()
	require.NoError(b, err)
	var report struct {
		Success   float64
		Latencies map[string]float64
	}
	require.True(b, json.Unmarshal(out, &report) == nil && report.Success == 1, string(out))
	return report.Latencies["50th"] / 1e3, report.Latencies["99th"] / 1e3
}

// median is that of n durations, in microseconds.
func median(n int, measure func() time.Duration) float64 {
	all := make([]time.Duration, n)
	for i := range all {
		all[i] = measure()
	}
	slices.Sort(all)
	return float64(all[n/2]) / 1e3
}

func answers(b *testing.B, url string) string {
	harness.Eventually(b, url, func() (bool, string) {
		r, err := http.Post(url, "", strings.NewReader(event)) //nolint:gosec // on loopback
		if err != nil {
			return false, err.Error()
		}
		defer r.Body.Close()
		text, _ := io.ReadAll(r.Body)
		return strings.Contains(string(text), "hello yuanrong"), string(text)
	})
	return url
}

func deploy(b *testing.B) (*harness.Cluster, *harness.Frontend, string) {
	c := harness.Start(b)
	f := c.Frontend()
	f.Code = here
	f.Register("hello", harness.JSON{"handler": "hello.handler"})
	return c, f, answers(b, "http://"+f.Address+"/invocations/default/demo/hello/")
}

func BenchmarkWarm(b *testing.B) {
	c, f, handler := deploy(b)
	floor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, `"hello yuanrong"`)
	}))
	defer floor.Close()
	onUvicorn, onYr := serveFastAPI(b, c, f)
	f.Register("pair", harness.JSON{"handler": "hello.handler", "minInstance": 2})
	sides := []struct{ name, url string }{
		{"floor", floor.URL}, {"handler", handler},
		{"uvicorn", onUvicorn}, {"FastAPI on yr", onYr},
	}
	client, err := yr.Open(b.Context(), yr.Options{Socket: c.Session.Socket})
	require.NoError(b, err)
	defer client.Close()
	zero, r := client.Function("builtins", "int"), rounds{}
	for i := range figures.Rounds() {
		for _, side := range sides {
			rate, _ := wrk(b, side.url, clients, 0)
			r.add(side.name+" rate", rate)
			_, p50 := wrk(b, side.url, 1, 0)
			r.add(side.name+" alone", p50)
			p50, p99 := vegeta(b, side.url, openRate)
			r.add(side.name+" p50", p50)
			r.add(side.name+" p99", p99)
			rate, _ = wrk(b, strings.Replace(side.url, "/hello/", "/pair/", 1), 4, large) // two processes, as uvicorn has
			r.add(side.name+" large", rate*large/1e9)
		}
		rate, _ := wrk(b, sides[3].url+"count", 4, large)
		r.add("raw", rate*large/1e9)
		r.add("bar", 2*r["floor alone"][i]+median(2000, func() time.Duration {
			begun := time.Now()
			require.NoError(b, zero.Call(b.Context()).Wait(b.Context()))
			return time.Since(begun)
		}))
	}
	table := figures.NewTable(os.Stdout)
	for _, row := range []struct{ key, what, unit string }{
		{" rate", ", 64 clients", "/s"}, {" alone", ", p50 of one client", "us"}, {" p50", ", p50 of 2000 arrivals/s", "us"},
		{" p99", ", p99 of 2000 arrivals/s", "us"}, {" large", ", JSON of 1 MiB", "GB/s"},
	} {
		for _, side := range sides {
			table.Row(side.name+row.what, row.unit, r[side.name+row.key], r.ratio(side.name+row.key, "floor"+row.key), "")
		}
	}
	table.Row("FastAPI on yr, bytes of 1 MiB", "GB/s", r["raw"], r.ratio("raw", "floor large"), "")
	table.Row("handler to uvicorn", "/s", r["handler rate"], r.ratio("handler rate", "uvicorn rate"), ">= 1")
	table.Row("handler to 2 round trips and a call", "us", r["handler alone"], r.ratio("handler alone", "bar"), "<= 1")
	table.Print()
}

// Apart from the others, because Ray takes time of the processors also while nobody asks it.
func BenchmarkRay(b *testing.B) {
	c, _, handler := deploy(b)
	serve := c.Command("env", "RAY_USAGE_STATS_ENABLED=0", "RAY_TMPDIR="+b.TempDir(), harness.Python(b), filepath.Join(here, "peers.py"), servePort)
	defer serve.Wait()
	defer serve.Tell("")
	serve.Says("serving")
	url, r := answers(b, "http://127.0.0.1:"+servePort+"/"), rounds{}
	for range figures.Rounds() {
		rate, _ := wrk(b, url, clients, 0, "-d4s")
		r.add("serve", rate)
		answers(b, url) // it has worked off what was left
		rate, _ = wrk(b, handler, clients, 0)
		r.add("yr", rate)
	}
	table := figures.NewTable(os.Stdout)
	table.Row("Ray Serve, 64 clients", "/s", r["serve"], nil, "")
	table.Row("handler to Ray Serve", "/s", r["yr"], r.ratio("yr", "serve"), ">= 10")
	table.Print()
}

func BenchmarkCold(b *testing.B) {
	_, f, _ := deploy(b)
	r, n := rounds{}, 0
	for range figures.Rounds() {
		r.add("cold", median(9, func() time.Duration {
			n++
			name := fmt.Sprint("cold", n)
			f.Register(name, harness.JSON{"handler": "hello.handler"})
			defer f.Ask("DELETE "+harness.FunctionsPath+"/0@demo@"+name, nil)
			time.Sleep(100 * time.Millisecond) // the one before has ended
			begun := time.Now()
			f.Ask(harness.Invocation(name), event).OK()
			return time.Since(begun)
		})/1e3)
	}
	heap := func() (bytes float64) {
		f.Client.CloseIdleConnections()
		for range 2 { // pools are emptied by the second collection
			_, _ = fmt.Sscan(f.Ask("POST /yr/v1/debug/gc", nil, f.Token()).Field("heap_bytes"), &bytes)
		}
		return bytes
	}
	// The first ones also fill the records' buffers and cache, which are bounded.
	for round := range 3 {
		before := heap()
		var all errgroup.Group
		all.SetLimit(clients)
		for i := range 10_000 {
			all.Go(func() error { f.Register(fmt.Sprint("idle", round, "-", i), nil); return nil })
		}
		_ = all.Wait()
		r.add("idle", (heap()-before)/1e6)
	}
	table := figures.NewTable(os.Stdout)
	table.Row("first request of a function", "ms", r["cold"], nil, "<= 30")
	table.Row("heap for the first 10 000 idle functions", "MB", r["idle"][:1], nil, "< 20")
	table.Row("heap for 10 000 more", "MB", r["idle"][1:], nil, "")
	table.Print()
}
