package test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const withEvents = "Accept: text/event-stream"

// firstLine is that of an answer which has not ended.
func firstLine(t *testing.T, f *harness.Frontend, request string, body any, headers ...string) (string, io.ReadCloser) {
	t.Helper()
	r, err := f.Open(t.Context(), request, body, headers...)
	require.NoError(t, err)
	line, err := bufio.NewReader(r.Body).ReadString('\n')
	require.NoError(t, err)
	return line, r.Body
}

func TestServicesAreCalledInManyWays(t *testing.T) {
	part := withFrontend(t)
	part("server-sent events", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("sse", nil)
		require.Equal(t, "data: a\n\ndata: b\ndata: \ndata: id: c\n\ndata: [DONE]\n\n", f.Run("sse", `write("a"), write("b\n\rid: c")`, withEvents).OK())
		require.Equal(t, 1001, strings.Count(f.Run("sse", `[write(str(n)) for n in range(1000)]`, withEvents).OK(), "data: "))
		require.Regexp(t, `^data: a\n\nevent: error\ndata: {"code":4002,.*zero.*}\n\n$`, f.Run("sse", `write("a"), 1/0`, withEvents).OK())
		f.Run("sse", "1/0", withEvents).Fails(500, 4002, "zero")
		f.Run("sse", `write("a")`).Fails(500, 4002, "text/event-stream")
		line, rest := firstLine(t, f, harness.Invocation("sse"), object{"run": "chatter(write)"}, withEvents)
		require.Equal(t, "data: more\n", line)
		require.NoError(t, rest.Close())
		f.Marks("unheard", 1)
	})
	part("asynchronously", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("async", nil)
		var attempts atomic.Int32
		var told atomic.Value
		hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); attempts.Add(1) > 1 {
				told.Store(string(body))
			} else {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		defer hook.Close()
		a := f.Run("async", `hold("async") and 42`, "X-Invoke-Type: async", "X-Webhook-Url: "+hook.URL)
		require.Equal(t, 202, a.Status)
		id := a.Field("requestId")
		require.Equal(t, "running", f.Ask("GET "+functionsAt+"/async-results/"+id, nil).Field("status"))
		f.Free("async")
		require.Equal(t, base64.StdEncoding.EncodeToString([]byte("42")), f.Result(id).Field("respBody"))
		harness.Eventually(t, "the webhook", func() (bool, string) { return told.Load() != nil, "" })
		f.Result(id).Is(told.Load().(string))
		require.Contains(t, f.Result(f.Run("async", "1/0", "X-Invoke-Type: async").Field("requestId")).Field("error"), "zero")
		require.Equal(t, 404, f.Ask("GET "+functionsAt+"/async-results/none", nil).Status)
		f.Run("async", "1", "X-Invoke-Type: async", "X-Webhook-Url: nowhere").Fails(400, 200400, "X-Webhook-Url")
	})
	part("in sessions", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("talk", object{"enableAgentSession": true, "concurrentNum": 2})
		const (
			at   = functionsAt + "/" + demoURN + "talk:latest/sessions/"
			one  = `X-Instance-Session: {"sessionID":"one","sessionTTL":600,"concurrency":1}`
			solo = `X-Instance-Session: {"sessionID":"solo","sessionTTL":600,"concurrency":-1}`
		)
		pid, own := f.Run("talk", "os.getpid()", one).OK(), f.Run("talk", "os.getpid()", solo).OK()
		require.NotEqual(t, pid, own)
		f.Run("talk", "os.getpid()").Is(pid)
		f.Run("talk", "os.getpid()", solo).Is(own)

		waiting := f.Begin("talk", `mark("waits") or session().wait_for_notify(-1)`, one)
		f.Marks("waits", 1)
		f.Run("talk", `session().notify({"go": 1})`, one).OK()
		(<-waiting).Is(`{"go":1}`)
		waiting = f.Begin("talk", `mark("waits") or session().wait_for_notify(-1)`, one)
		f.Marks("waits", 2)
		f.Ask("POST "+at+"one/interrupt", nil).Is(`{"message":"Interrupted Success"}`)
		(<-waiting).Fails(500, 4002, "interrupted")

		f.Run("talk", `session().set_histories(["said"]) or session().is_interrupted()`, one).Is("false")
		f.Run("talk", "os._exit(1)", one).Fails(500, 1007, "may have run")
		f.Run("talk", "session().get_histories()", one).Is(`["said"]`)
		f.Ask("DELETE "+at+"one", nil).OK()
		f.Ask("DELETE "+at+"one", nil).Fails(404, 200404, "no session")
		f.Run("talk", "session().get_histories()", one).Is("[]")
		for _, bad := range []string{"{", "{}", `{"sessionID":"s","concurrency":3}`, `{"sessionID":"s","sessionTTL":-1}`, `{"sessionID":"` + strings.Repeat("s", 64) + `"}`} {
			f.Run("talk", "1", "X-Instance-Session: "+bad).Fails(500, 4037, "ession")
		}

		f.Register("brief", object{"maxInstance": 1})
		f.Run("brief", "1", `X-Instance-Session: {"sessionID":"s","sessionTTL":1,"concurrency":-1}`).OK()
		f.Run("brief", "1").Is("1") // when the session's time is over
	})
	part("in session contexts", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("agent", object{"enableSessionCtx": true, "maxInstance": 1})
		const at, in = functionsAt + "/" + demoURN + "agent:latest/session-contexts", `X-Session-Context: {"sessionCtx":"a"}`
		turn := f.Run("agent", `write("out")`, in, withEvents).Header.Get("X-Request-Id")
		f.Run("agent", `os.environ["YR_SESSION_CTX_ID"]`, in).Is(`"a"`)
		f.Run("agent", `os.environ["YR_SESSION_CTX_ID"]`).Is(`""`)
		require.Equal(t, "5", f.Ask("GET "+at+"/a", nil).Field("eventCount"))
		require.Equal(t, "a", f.Ask("GET "+at+"/a/turns", nil).Field("turns", 1, "result"))
		require.Equal(t, "1", f.Ask("POST "+at+"/a/fork", object{"targetSessionCtxId": "b", "turnId": turn}).Field("turnCount"))
		require.Equal(t, "b", f.Ask("GET "+at+"?limit=1", nil).Field("nextPageToken"))
		f.Ask("DELETE "+at+"/a", nil).OK()
		require.Equal(t, "out", f.Ask("GET "+at+"/b/events?source=SDK", nil).Field("events", 0, "data"))
		require.Contains(t, f.Ask("GET "+at+"/a", nil).Body, "SESSION_CONTEXT_NOT_FOUND")
		require.Contains(t, f.Ask("GET "+at+"/b/turns/none", nil).Body, "TURN_NOT_FOUND")
		require.Contains(t, f.Ask("GET "+at+"?limit=201", nil).Body, "INVALID_QUERY")
	})
	part("in reserved pools", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("pool", nil)
		const at = functionsAt + "/reserve-instance"
		gold := object{"funcName": "0@demo@pool", "version": "latest", "instanceLabel": "gold", "instanceConfigInfos": []object{{"minInstance": 2, "maxInstance": 3}}}
		f.Ask("POST "+at, gold).OK()
		f.Until("pool", instancesAre(2))
		require.NotEqual(t, f.Run("pool", "os.getpid()").OK(), f.Run("pool", "os.getpid()", "X-Instance-Label: gold").OK())
		f.Run("pool", "os._exit(1)", "X-Instance-Label: gold").Fails(500, 1007, "ended")
		f.Until("pool", instancesAre(3))
		require.Equal(t, "3", f.Ask("GET "+at, gold).Field("results", 0, "instanceConfigInfos", 0, "maxInstance"))
		f.Ask("DELETE "+at, gold).OK()
		f.Until("pool", instancesAre(1))
		f.Run("pool", "1", "X-Instance-Label: gold").Fails(500, 150444, "gold")
	})
	part("and streams are read", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("news", nil)
		r, err := f.Open(t.Context(), "GET /serverless/v1/stream/subscribe", nil, "X-Stream-Name: news", "X-Expect-Num: 2", "X-Timeout-Ms: 20")
		require.NoError(t, err)
		f.Run("news", `produce(b"a", b"b", b"\xe0\xff\xe0\xff")`).OK()
		all, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		require.Equal(t, "a\nb\n", string(all))
		f.Ask("GET /serverless/v1/stream/subscribe", nil).Fails(400, 200400, "X-Stream-Name")
	})
}

func TestWebApplications(t *testing.T) {
	part := withFrontend(t)
	part("FastAPI", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		require.Equal(t, "asgi", f.Ask("POST "+functionsAt+"?check=1", f.Describe("fast", object{"handler": "webapps:fast"})).Field("function", "interface"))
		a := f.Ask("PUT /apps/demo/fast/items/a%20b?q=3", io.MultiReader(strings.NewReader(strings.Repeat("x", 20<<20))), "X-Color: red", f.Token())
		a.Is(`{"item":"a b","q":3,"size":20971520,"next":"/apps/demo/fast/slowly","x-color":"red","authorization":null,"x-yr-app":null}`)
		require.Equal(t, 201, a.Status)
		require.Contains(t, f.Ask("GET /apps/demo/fast/docs", nil).OK(), "/apps/demo/fast/openapi.json")

		line, rest := firstLine(t, f, "GET /apps/demo/fast/slowly", nil)
		require.Equal(t, "first\n", line)
		f.Free("slowly")
		require.NoError(t, rest.Close())

		socket, _, err := websocket.DefaultDialer.Dial("ws://"+f.Address+"/apps/demo/fast/talk", nil)
		require.NoError(t, err)
		require.NoError(t, socket.WriteMessage(websocket.TextMessage, []byte("ping")))
		_, said, err := socket.ReadMessage()
		require.NoError(t, err)
		require.Contains(t, string(said), "ping on ")
		require.NoError(t, socket.Close())

		held := make(chan harness.Answer)
		go func() { held <- f.Ask("POST /apps/demo/fast/hold/killed", "{}") }()
		killMarked(t, f.Marks("killed", 1)[0])
		(<-held).Fails(502, 1007, "may have run")
		f.Ask("GET /apps/demo/fast/docs", nil).OK()

		f.Run("fast", "1").Fails(400, 200400, "/apps/demo/fast/")
		f.Ask("DELETE "+functionsAt+"/0@demo@fast", nil).OK()
		f.Marks("shutdown", 1)
		f.Ask("GET /apps/demo/fast/", nil).Fails(404, 150424, "no function")
	})
	part("get small requests as they get all others", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("mirror", object{"handler": "webapps.mirror"})
		const at = " /apps/demo/mirror/a%2Fb"

		// A body that is announced as small, and comes in pieces, is passed on as it comes.
		conn, err := net.Dial("tcp", f.Address)
		require.NoError(t, err)
		defer conn.Close()
		fmt.Fprintf(conn, "PUT%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 6\r\nConnection: close\r\n\r\none", at)
		f.Marks("piece", 1)
		fmt.Fprint(conn, "two")
		whole, err := io.ReadAll(conn)
		require.NoError(t, err)
		require.Contains(t, string(whole), "b'onetwo'")

		for _, connection := range []string{"Connection: keep-alive", "Connection: X-Color"} {
			headers := []string{connection, "X-Color: red", "X-Trace-Id: t", "Proxy-Authorization: p", "X-Yr-App: mine"}
			small := f.Ask("POST"+at+"?x=1;y", "body", headers...)
			chunked := f.Ask("POST"+at+"?x=1;y", io.MultiReader(strings.NewReader("body")), headers...)
			require.Equal(t, chunked.OK(), small.OK())
			require.ElementsMatch(t, slices.Collect(maps.Keys(chunked.Header)), slices.Collect(maps.Keys(small.Header)))
			require.Equal(t, []string{"a=1", "b=2"}, small.Header["Set-Cookie"])
			require.NotEmpty(t, small.Header["Date"])
		}
		require.Contains(t, f.Ask("GET"+at, nil, "X-Color: red").OK(), "x-color")
		require.NotContains(t, f.Ask("GET"+at, nil).OK(), "x-color", "a header of the request before")
		require.Empty(t, f.Ask("HEAD"+at, nil).OK())
		require.Zero(t, f.Ask("POST"+at+"?midway", "body").Status, "half an answer is none")
		f.Ask("POST"+at+"?afterwards", "body").OK()
		f.Marks("hung up", 1)
		require.Contains(t, f.Ask("POST"+at, "again").OK(), "b'again'")
	})
	part("Flask", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("", object{"name": "0@default@site", "handler": "webapps.classic"})
		a := f.Ask("POST /apps/site/form", io.MultiReader(strings.NewReader("in pieces")))
		a.Is(`{"body":"in pieces","own":"/apps/site/form"}`)
		require.Equal(t, "a=b", a.Header.Get("Set-Cookie"))
	})
	part("whose visitors leave", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("classic", object{"handler": "webapps.classic"})
		f.Register("deaf", object{"handler": "webapps.deaf"})
		for _, path := range []string{"deaf/", "classic/endless"} {
			_, rest := firstLine(t, f, "GET /apps/demo/"+path, nil)
			require.NoError(t, rest.Close())
		}
		body, sender := io.Pipe()
		go f.Ask("POST /apps/demo/classic/upload", io.MultiReader(strings.NewReader(strings.Repeat("x", 1<<16)), body))
		f.Marks("reading", 1)
		sender.CloseWithError(io.ErrUnexpectedEOF)
		for _, mark := range []string{"closed", "broken", "ended"} {
			f.Marks(mark, 1)
		}
	})
	part("have the main thread, and time to finish", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("demanding", object{"handler": "webapps.demanding", "extendedTimeout": object{"pre_stop": 180}})
		f.Ask("POST /apps/demo/demanding/accept", nil).Is("[true,true]")
		pid, err := strconv.Atoi(f.Marks("accepted", 1)[0])
		require.NoError(t, err)
		require.NoError(t, syscall.Kill(pid, syscall.SIGHUP))
		f.Marks("hangup", 1)
		f.Ask("DELETE "+functionsAt+"/0@demo@demanding", nil).OK()
		f.Free("accepted")
		f.Marks("finished", 1)
		f.Marks("shutdown", 1)
		harness.Eventually(t, "its end", func() (bool, string) { return syscall.Kill(pid, 0) != nil, "it lives" })
	})
	part("that do not start", func(_ *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("lifeless", object{"handler": "webapps:holder.app"})
		f.Ask("GET /apps/demo/lifeless/", nil).Fails(502, 4201, "KeyError: 'NO_SUCH_SETTING'")
		f.Register("made", object{"handler": "webapps.demanding(open)"})
		f.Ask("GET /apps/demo/made/", nil).Fails(502, 4001, "literals")
	})
	part("that do not answer", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("begun", object{"handler": "webapps.fast", "timeout": 2})
		_, rest := firstLine(t, f, "GET /apps/demo/begun/slowly", nil)
		defer rest.Close()
		f.Register("stuck", object{"handler": "webapps.fast", "timeout": 2})
		f.Ask("POST /apps/demo/stuck/hold/stuck", nil).Fails(504, 4010, "timeout")
		f.Free("stuck")

		f.Free("slowly")
		_, err := io.ReadAll(rest)
		require.NoError(t, err, "the timeout does not limit a response that has begun")
	})
}
