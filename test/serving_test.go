package test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/spawner"
)

const servedCommand = `
import http.server, os, signal, sys

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/exit":
            os._exit(3)
        self.send_response(404 if self.path == "/missing" else 200)
        self.end_headers()
        self.wfile.write(f"{os.getpid()} {self.path} {self.headers['X-Forwarded-Prefix']}".encode())

def stop(*_):
    open(sys.argv[1], "w").close()
    sys.exit()

signal.signal(signal.SIGTERM, stop)
print("listening", flush=True)
http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`

// fickleCommand is unready while a file has its pid as its name. It closes each connection when a second request arrives,
// as a server does whose idle timeout passes at that moment.
const fickleCommand = `
import http.server, os, sys

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self):
        self.handle_one_request()
        self.rfile.read(1)

    def do_GET(self):
        self.rfile.read(int(self.headers["Content-Length"] or 0))
        pid = str(os.getpid())
        self.send_response(503 if os.path.exists(os.path.join(sys.argv[1], pid)) else 200)
        self.send_header("Content-Length", len(pid))
        self.end_headers()
        self.wfile.write(pid.encode())

    do_POST = do_GET

http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
`

const slowCode = `
import asyncio, os, time, yr

def wait_for(name):
    open(os.path.join(os.environ["MARKS"], name + ".begun"), "w").close()
    while not os.path.exists(os.path.join(os.environ["MARKS"], name)):
        time.sleep(0.01)

async def app(scope, receive, send):
    if scope["type"] != "http":
        return
    if scope["path"].endswith("/blocks"):
        wait_for("never")
    if scope["path"].endswith("/works"):
        await asyncio.to_thread(wait_for, "finished")
    await send({"type": "http.response.start", "status": 200, "headers": []})
    await send({"type": "http.response.body", "body": str(os.getpid()).encode()})

@yr.batch(max_size=3, max_wait=3600)
def handler(events, contexts):
    return [ValueError("bad input") if event == 0 else [event, len(events)] for event in events]
`

func exists(t *testing.T, path string) {
	t.Helper()
	harness.Eventually(t, path+" exists", func() (bool, string) {
		_, err := os.Stat(path)
		return err == nil, ""
	})
}

func TestServing(t *testing.T) {
	t.Parallel()
	cluster, marks := harness.Start(t), t.TempDir()
	code := harness.Folder(t, map[string]string{"server.py": servedCommand, "fickle.py": fickleCommand, "slow.py": slowCode})
	run := func(name string, test func(t *testing.T, c *harness.Cluster, f *harness.Frontend)) {
		t.Run(name, func(t *testing.T) { test(t, cluster.For(t), cluster.For(t).Frontend()) })
	}
	// leave sends a request, and gives it up once the application has begun it.
	leave := func(t *testing.T, f *harness.Frontend, request, mark string) {
		ctx, cancel := context.WithCancel(t.Context())
		var asking sync.WaitGroup
		asking.Go(func() { _, _ = f.Open(ctx, request, nil) })
		exists(t, filepath.Join(marks, mark+".begun"))
		cancel()
		asking.Wait()
	}

	run("a command is served, replaced and stopped", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		stopped := filepath.Join(marks, "stopped")
		command := fmt.Sprintf("true && %s server.py %s; true", harness.Python(t), stopped)
		deploy := func(command string, more ...string) harness.Result {
			return c.Yr(append([]string{"deploy", "--name", "demo/command", "--working-dir", code, "--command", command}, more...)...)
		}
		require.Regexp(t, `http://\S+:18\d{3}/\n`, deploy(command, "--ready-path", "/ready").Out)
		first := f.Ask("GET /apps/demo/command/a?b=1", nil)
		pid, rest, _ := strings.Cut(first.OK(), " ")
		require.Equal(t, "/a?b=1 /apps/demo/command", rest)
		require.Contains(t, first.Header.Get("Set-Cookie"), "yr-affinity=")
		require.Contains(t, c.MustYr("logs", "demo/command"), "listening")

		require.Regexp(t, "status 7.*no configuration", deploy("echo no configuration >&2; exit 7").Err)
		require.Contains(t, deploy("sleep 1000", "--initializer-timeout", "2").Err, "$PORT")
		require.Contains(t, deploy("true", "--ready-path", "ready").Err, "--ready-path is")
		require.True(t, strings.HasPrefix(f.Ask("GET /apps/demo/command/", nil).OK(), pid+" "), "the release goes on")

		require.Equal(t, 502, f.Ask("GET /apps/demo/command/exit", nil).Status)
		pid, _, _ = strings.Cut(f.Ask("GET /apps/demo/command/", nil).OK(), " ")
		c.MustYr("undeploy", "demo/command")
		exists(t, stopped)
		number, _ := strconv.Atoi(pid)
		harness.Eventually(t, "the command ends", func() (bool, string) { return syscall.Kill(number, 0) != nil, pid })
	})

	run("a command opens its log by name, closes connections and stops being ready", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		command := fmt.Sprintf("echo one >/dev/stderr; echo two >/dev/stderr; %s fickle.py %s", harness.Python(t), marks)
		c.MustYr("deploy", "--name", "demo/fickle", "--working-dir", code, "--command", command, "--ready-path", "/ready", "--min", "2", "--max", "2")
		harness.Eventually(t, "the log has both lines", func() (bool, string) {
			logs := c.Yr("logs", "demo/fickle").String()
			return strings.Contains(logs, "| one\n") && strings.Contains(logs, "| two\n"), logs
		})
		const path = " /apps/demo/fickle/"
		servers := func(headers ...string) map[string]bool {
			pids := map[string]bool{}
			for range 5 {
				pids[f.Ask("GET"+path, nil, headers...).OK()] = true
				pids[f.Ask("POST"+path, "order", headers...).OK()] = true
			}
			return pids
		}
		f.Until("fickle", func(v yr.ServiceView) bool { return v.Instances == 2 })
		require.Len(t, servers(), 2)

		first := f.Ask("GET"+path, nil)
		cookie, _, _ := strings.Cut(first.Header.Get("Set-Cookie"), ";")
		mark := filepath.Join(marks, first.OK())
		require.NoError(t, os.WriteFile(mark, nil, 0o600))
		f.Until("fickle", func(v yr.ServiceView) bool { return strings.Contains(v.Reason, "/ready answers with status 503") })
		require.NotContains(t, servers("Cookie: "+cookie), first.Body)
		require.NoError(t, os.Remove(mark))
		f.Until("fickle", func(v yr.ServiceView) bool { return v.Reason == "" })
		require.Contains(t, servers(), first.Body)
		c.MustYr("undeploy", "demo/fickle")
	})

	run("hosts of Spawn are kept running", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		command := harness.Binary(t) + " actors run -- " + spawner.Counter(t)
		require.Contains(t, c.Yr("deploy", "--name", "demo/hosts", "--working-dir", code, "--command", command, "--no-port").Err, "set --min to")
		c.MustYr("deploy", "--name", "demo/hosts", "--working-dir", code, "--command", command, "--no-port", "--min", "2", "--min-uptime", "1")
		f.Until("hosts", func(v yr.ServiceView) bool { return v.Instances == 2 })
		c.MustYr("actors", "call", "x", "get", "--parent", "counter")
		f.Ask("GET /apps/demo/hosts/", nil).Fails(400, 200400, "takes no requests")
		c.MustYr("undeploy", "demo/hosts")
	})

	run("a request holds its slot after its visitor has left", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		c.MustYr("deploy", code+"/slow.py:app", "--name", "demo/one", "-e", "MARKS="+marks, "--concurrency", "1", "--max", "1", "--queue-timeout", "1")
		leave(t, f, "GET /apps/demo/one/works", "finished")
		refused := f.Ask("GET /apps/demo/one/", nil)
		refused.Fails(503, 150429, "did not run")
		require.NotEmpty(t, refused.Header.Get("Retry-After"))
		require.NoError(t, os.WriteFile(filepath.Join(marks, "finished"), nil, 0o600))
		f.Until("one", func(v yr.ServiceView) bool { return v.Running == 0 })
		f.Ask("GET /apps/demo/one/", nil).OK()
		c.MustYr("undeploy", "demo/one")
	})

	run("a blocked application is replaced although its visitor has left", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		c.MustYr("deploy", code+"/slow.py:app", "--name", "demo/stuck", "-e", "MARKS="+marks, "--timeout", "3", "--pre-stop-timeout", "1")
		before := f.Ask("GET /apps/demo/stuck/", nil).OK()
		leave(t, f, "GET /apps/demo/stuck/blocks", "never")
		f.Until("stuck", func(v yr.ServiceView) bool {
			return len(v.Failures) > 0 && strings.Contains(v.Failures[0].Message, "replaced")
		})
		require.NotEqual(t, before, f.Ask("GET /apps/demo/stuck/", nil).OK())
		c.MustYr("undeploy", "demo/stuck")
	})

	run("requests of a handler form a batch", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		c.MustYr("deploy", code+"/slow.py:handler", "--name", "demo/batch")
		answers := make([]harness.Answer, 3)
		var asking sync.WaitGroup
		for i := range answers {
			asking.Go(func() { answers[i] = f.Ask(harness.Invocation("batch"), strconv.Itoa(i)) })
		}
		asking.Wait()
		answers[0].Fails(500, 4002, "bad input")
		answers[1].Is("[1,3]")
		answers[2].Is("[2,3]")
		c.MustYr("undeploy", "demo/batch")
	})

	run("a saved file is deployed, and a syntax error is not", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		file := filepath.Join(t.TempDir(), "watched.py")
		save := func(result string) {
			require.NoError(t, os.WriteFile(file, []byte("def handler(event, context):\n    print('called', flush=True)\n    return "+result), 0o600))
		}
		save("1")
		watch := c.Command("sh", "-c", `exec "$@" 2>&1`, "sh", harness.Binary(t), "--log-dir-prefix", c.Prefix, "deploy", file, "--name", "demo/watched", "--watch")
		defer watch.Kill()
		watch.Says("is deployed")
		f.Ask(harness.Invocation("watched"), "{}").Is("1")
		watch.Says("| called")
		save("(")
		watch.Says("SyntaxError")
		f.Ask(harness.Invocation("watched"), "{}").Is("1")
		save("22")
		watch.Lines("demo/watched is deployed", 2)
		f.Ask(harness.Invocation("watched"), "{}").Is("22")
	})
}
