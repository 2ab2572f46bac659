package test

// Sends the same requests to an application on its usual server and on yr, and compares the answers.

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// comparedRequests returns requests as they are on the wire.
func comparedRequests() (requests []string) {
	add := func(line, body string, headers ...string) {
		head := strings.Join(append([]string{line + " HTTP/1.1", "Host: shop.example"}, headers...), "\r\n")
		requests = append(requests, head+"\r\n\r\n"+body)
	}
	for _, path := range []string{
		"/", "/a%2Fb/../gr%C3%BCn%20?x=%20;y&x=2", "//double/", "/apps/asgi/admin", "/health",
		"/untyped", "/stream", "/empty", "/redirect", "/writes",
		"/raises", "/fails-before-the-body", "/replaced", "/breaks-off",
	} {
		add("GET "+path, "")                                                     // the path for small requests
		add("POST "+path, "3\r\ntea\r\n0\r\n\r\n", "Transfer-Encoding: chunked") // the path through uvicorn
	}
	add("HEAD /untyped", "")
	add("OPTIONS /", "")
	for _, size := range []int{0, 10, 100_000} {
		body, length := strings.Repeat("x", size), fmt.Sprint("Content-Length: ", size)
		add("PUT /headers", body, length, "Cookie: a=1; b=2", "X-User: ada", "X-User: bob", "X_User: root")
		add("POST /java", body, length, "Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AAEAAEAA")
		add("POST /tls", body, length, "Connection: Upgrade", "Upgrade: TLS/1.2")
	}
	return requests
}

// comparableAnswer sends a request, and returns the parts of the answer that the application decides.
func comparableAnswer(t *testing.T, network, address, request string) string {
	conn, err := net.Dial(network, address)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(2*harness.Patience)))
	_, err = io.WriteString(conn, request)
	require.NoError(t, err)
	method, _, _ := strings.Cut(request, " ")
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: method})
	if err != nil {
		return "incomplete"
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return "incomplete"
	}
	if resp.StatusCode == http.StatusInternalServerError {
		return "the server's error page"
	}
	for _, name := range []string{"Date", "Server", "Connection", "Content-Length", "X-Request-Id", "X-Trace-Id", "Traceparent"} {
		resp.Header.Del(name)
	}
	return fmt.Sprintf("%d %v %s", resp.StatusCode, resp.Header, body)
}

func TestApplicationsAnswerAsOnUvicornAndGunicorn(t *testing.T) {
	t.Parallel()
	cluster := harness.Start(t)
	source, err := os.ReadFile(filepath.Join(harness.Root(), "test", "testdata", "mirrors.py"))
	require.NoError(t, err)
	code := harness.Folder(t, map[string]string{"mirrors.py": string(source)})
	for app, server := range map[string]string{
		"asgi": "uvicorn --http h11 --app-dir %s --uds %s", // with httptools, uvicorn loses the body of an upgrade
		"wsgi": "gunicorn --timeout 0 --chdir %s --bind unix:%s",
	} {
		t.Run(app, func(t *testing.T) {
			c := cluster.For(t)
			dir, err := os.MkdirTemp("/tmp", "yr-peer") //nolint:usetesting // the path of a socket must be short
			require.NoError(t, err)
			defer os.RemoveAll(dir)
			socket := filepath.Join(dir, "socket")
			words := strings.Fields(fmt.Sprintf(server, code, socket) + " mirrors:" + app)
			peer := c.Command(append([]string{"env", "HOME=" + dir, harness.Python(t), "-m"}, words...)...)
			defer peer.Wait()
			defer peer.Signal(syscall.SIGTERM)
			address := commandLine(t, c.Yr)("deploy "+code+"/mirrors.py:"+app+" --public --name "+app, 0, `[\d.]+:\d+`)
			harness.Eventually(t, words[0]+" listens", func() (bool, string) {
				conn, err := net.Dial("unix", socket)
				return err == nil && conn.Close() == nil, fmt.Sprint(err)
			})
			for _, request := range comparedRequests() {
				want := comparableAnswer(t, "unix", socket, request)
				require.Equal(t, strings.Contains(request, "/breaks-off"), want == "incomplete", "%.200q", request)
				assert.Equal(t, want, comparableAnswer(t, "tcp", address, request), "%.200q", request)
			}
		})
	}
}
