package http

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/test/harness"
)

const slowUploads, slowRate = 500, 12_000 // each sends so many bytes a second

// uploadSlowly starts the uploads, which have outgrown the buffers in memory when it returns.
func uploadSlowly(b *testing.B, address string) (stop func()) {
	var visitors sync.WaitGroup
	done, part := make(chan struct{}), make([]byte, slowRate)
	for range slowUploads {
		conn, err := net.Dial("tcp", address)
		require.NoError(b, err)
		visitors.Go(func() {
			defer conn.Close()
			_, err := fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 3000000\r\n\r\n%100000s", "")
			for err == nil {
				select {
				case <-done:
					return
				case <-time.After(time.Second):
					_, err = conn.Write(part)
				}
			}
			b.Error(err)
		})
		time.Sleep(time.Second / slowUploads)
	}
	return func() {
		close(done)
		visitors.Wait()
	}
}

// BenchmarkSlowUploads gives each side two processes of four threads.
func BenchmarkSlowUploads(b *testing.B) {
	c := harness.Start(b)
	said := c.MustYr("deploy", here+"/hello.py:site", "--public", "--buffer", "--min=2", "--max=2", "--concurrency=4")
	gunicorn := c.Command(harness.Python(b), "-m", "gunicorn", "--chdir", here, "-b", "127.0.0.1:"+uvicornPort,
		"--workers=2", "--threads=4", "--keep-alive=5", "hello:site")
	b.Cleanup(func() {
		gunicorn.Signal(syscall.SIGTERM)
		gunicorn.Wait()
	})
	serveNginx(b, c)
	sides := []struct{ name, address, target string }{
		{"yr", regexp.MustCompile(`http://([\d.:]+)`).FindStringSubmatch(said)[1], "<= 1.2"},
		{"gunicorn behind nginx", "127.0.0.1:" + nginxPort, ""},
	}
	frontPage := func(address string) float64 {
		return median(500, func() time.Duration {
			begun := time.Now()
			resp, err := http.Get("http://" + address)
			require.NoError(b, err)
			defer resp.Body.Close()
			text, _ := io.ReadAll(resp.Body)
			require.Equal(b, "hello yuanrong", string(text))
			return time.Since(begun)
		})
	}
	r := rounds{}
	for range figures.Rounds() {
		for _, side := range sides {
			frontPage(side.address) // the last round's uploads end meanwhile
			r.add(side.name, frontPage(side.address))
			stop := uploadSlowly(b, side.address)
			r.add(side.name+" busy", frontPage(side.address))
			stop()
		}
	}
	table := figures.NewTable(os.Stdout)
	for _, side := range sides {
		busy := side.name + " busy"
		table.Row(side.name+", p50", "us", r[side.name], nil, "")
		table.Row(side.name+", with 500 slow uploads", "us", r[busy], r.ratio(busy, side.name), side.target)
	}
	table.Row("yr to gunicorn behind nginx, p50", "us", r["yr"], r.ratio("yr", sides[1].name), "<= 1")
	table.Print()
}
