package http

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/test/harness"
)

func serveUvicorn(b *testing.B, c *harness.Cluster) {
	uvicorn := c.Command(harness.Python(b), "-m", "uvicorn", "--app-dir", here, "--port", uvicornPort, "--workers", "2", "--log-level", "critical", "--no-access-log", "peers:app")
	b.Cleanup(func() {
		uvicorn.Signal(syscall.SIGTERM)
		uvicorn.Wait()
	})
}

// serveFastAPI runs the same application in two processes of uvicorn and in two instances, and returns their URLs.
func serveFastAPI(b *testing.B, c *harness.Cluster, f *harness.Frontend) (onUvicorn, onYr string) {
	serveUvicorn(b, c)
	return answers(b, "http://127.0.0.1:"+uvicornPort+"/"), deployFastAPI(b, f)
}

// deployFastAPI runs the application in two instances, and returns its URL.
func deployFastAPI(b *testing.B, f *harness.Frontend) string {
	app := f.Describe("app", harness.JSON{"handler": "peers.app", "minInstance": 2})
	port := f.Ask("POST "+harness.FunctionsPath+"?check=1", app).Field("function", "port")
	return answers(b, "http://127.0.0.1:"+port+"/")
}

// serveNginx puts nginx in front of the server at uvicornPort, and returns its URL.
func serveNginx(b *testing.B, c *harness.Cluster) string {
	nginx := c.Command("nginx", "-p", b.TempDir(), "-e", "stderr", "-c", filepath.Join(here, "nginx.conf"))
	b.Cleanup(func() {
		nginx.Signal(syscall.SIGTERM)
		nginx.Wait()
	})
	return answers(b, "http://127.0.0.1:"+nginxPort+"/")
}

func BenchmarkFastAPI(b *testing.B) {
	c, f, _ := deploy(b)
	onUvicorn, onYr := serveFastAPI(b, c, f)
	behindNginx := serveNginx(b, c)
	r := rounds{}
	for round := range 1 + figures.Rounds() {
		for _, url := range []string{onUvicorn, behindNginx, onYr} {
			if rate, _ := wrk(b, url, clients, 0, "-d2s"); round > 0 { // the first round warms up
				r.add(url, rate)
				p50, _ := vegeta(b, url, int(rate/2))
				r.add(url+" p50", p50)
				_, p50 = wrk(b, url, 1, 0)
				r.add(url+" alone", p50)
			}
		}
		if round > 0 { // vegeta shares the cores, so half of a higher peak leaves less of the machine idle
			p50, _ := vegeta(b, onYr, int(r[behindNginx][round-1]/2))
			r.add("same rate", p50)
		}
	}
	table := figures.NewTable(os.Stdout)
	table.Row("uvicorn, 64 clients", "/s", r[onUvicorn], nil, "")
	table.Row("uvicorn behind nginx to uvicorn", "/s", r[behindNginx], r.ratio(behindNginx, onUvicorn), "")
	table.Row("FastAPI on yr to uvicorn", "/s", r[onYr], r.ratio(onYr, onUvicorn), ">= 0.8")
	table.Row("FastAPI on yr to uvicorn behind nginx", "/s", r[onYr], r.ratio(onYr, behindNginx), ">= 1.1")
	table.Row("p50 of uvicorn at half of its peak", "us", r[onUvicorn+" p50"], nil, "")
	table.Row("p50 behind nginx at half of that peak", "us", r[behindNginx+" p50"], nil, "")
	table.Row("p50 on yr at half of its peak, to that behind nginx", "us", r[onYr+" p50"], r.ratio(onYr+" p50", behindNginx+" p50"), "<= 1")
	table.Row("p50 on yr at half of nginx's peak, to that behind nginx", "us", r["same rate"],
		r.ratio("same rate", behindNginx+" p50"), "")
	table.Row("p50 of one client on yr, to that behind nginx", "us", r[onYr+" alone"],
		r.ratio(onYr+" alone", behindNginx+" alone"), "")
	table.Print()
}

// BenchmarkGranian follows Granian's manual: one worker for each of two cores, uvloop, and the default threads.
func BenchmarkGranian(b *testing.B) {
	c, f, _ := deploy(b)
	granian := c.Command(harness.Python(b), "-m", "granian", "--interface=asgi", "--workers=2", "--loop=uvloop",
		"--port", uvicornPort, "--log-level=error", "--working-dir", here, "peers:app")
	b.Cleanup(func() {
		granian.Signal(syscall.SIGTERM)
		granian.Wait()
	})
	alone := answers(b, "http://127.0.0.1:"+uvicornPort+"/")
	behindNginx, onYr := serveNginx(b, c), deployFastAPI(b, f)
	rates, medians := rounds{}, rounds{}
	for round := range 1 + figures.Rounds() {
		for _, url := range []string{alone, behindNginx, onYr} {
			if rate, _ := wrk(b, url, clients, 0); round > 0 { // the first round warms up
				rates.add(url, rate)
				_, p50 := wrk(b, url, 1, 0)
				medians.add(url, p50)
			}
		}
	}
	table := figures.NewTable(os.Stdout)
	for _, row := range []struct {
		what, unit, bar string
		of              rounds
	}{{"64 clients", "/s", ">= 1", rates}, {"p50 of one client", "us", "<= 1", medians}} {
		r := row.of
		table.Row(row.what+": Granian", row.unit, r[alone], nil, "")
		table.Row(row.what+": Granian behind nginx", row.unit, r[behindNginx], nil, "")
		table.Row(row.what+": yr to Granian", row.unit, r[onYr], r.ratio(onYr, alone), "")
		table.Row(row.what+": yr to Granian behind nginx", row.unit, r[onYr], r.ratio(onYr, behindNginx), row.bar)
	}
	table.Print()
}

// BenchmarkWatch measures the time from saving a handler to its new response under `yr deploy --watch`.
func BenchmarkWatch(b *testing.B) {
	c := harness.Start(b)
	f, file := c.Frontend(), filepath.Join(b.TempDir(), "watched.py")
	save := func(result int) {
		require.NoError(b, os.WriteFile(file, fmt.Appendf(nil, "def handler(event, context):\n    return %d\n", result), 0o600))
	}
	save(0)
	watch := c.Command("sh", "-c", `exec "$@" 2>&1`, "sh", harness.Binary(b), "--log-dir-prefix", c.Prefix, "deploy", file, "--name", "demo/watched", "--watch")
	defer watch.Kill()
	var took []float64
	for n := 1; n <= figures.Rounds(); n++ {
		watch.Lines("demo/watched is deployed", n)
		begun := time.Now()
		save(n)
		harness.Eventually(b, "the new response", func() (bool, string) {
			got := f.Ask(harness.Invocation("watched"), "{}").OK()
			return got == strconv.Itoa(n), got
		})
		took = append(took, time.Since(begun).Seconds()*1e3)
	}
	table := figures.NewTable(os.Stdout)
	table.Row("from saving a handler to its new response", "ms", took, nil, "< 1000")
	table.Print()
}
