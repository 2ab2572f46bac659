package frontend_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
)

const counterPath = "/apps/demo/counter/"

// numbered is an application that answers with the number of its instance, and the MCP session that it was sent.
func numbered(instances *atomic.Int32) servicetest.Code {
	return servicetest.Code{App: func(*inprocess.Worker) http.Handler {
		number := instances.Add(1)
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/mcp") {
				w.Header().Set("Mcp-Session-Id", "own")
			}
			if strings.HasSuffix(r.URL.Path, "/sse") {
				w.Header().Set("Content-Type", "text/event-stream")
				fmt.Fprintf(w, "event: endpoint\ndata: messages?session_id=%d\n\n", number)
				_ = http.NewResponseController(w).Flush()
				return
			}
			if strings.HasSuffix(r.URL.Path, "/messages") && r.URL.RawQuery != fmt.Sprint("session_id=", number) {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprintln(w, number, r.Header.Get("Mcp-Session-Id")) //nolint:gosec // no browser reads it
			if strings.HasSuffix(r.URL.Path, "/stream") {
				_ = http.NewResponseController(w).Flush()
				<-r.Context().Done()
			}
		})
	}}
}

// withTwoInstances returns two nodes. Requests without an affinity go to the two instances in turn.
func withTwoInstances(t *testing.T, affinity string) (owner, other *node, redeploy func()) {
	t.Parallel()
	owner = newNode(t, servicetest.New(t), "a")
	instances := new(atomic.Int32)
	redeploy = func() {
		owner.Deploy("counter", yr.Service{Affinity: affinity, RoundRobin: true, Instances: yr.Bounds{Min: 2}}, numbered(instances))
	}
	redeploy()
	require.Eventually(t, func() bool { views := owner.Views(); return len(views) == 1 && views[0].Instances == 2 }, time.Minute, time.Millisecond)
	require.NotEqual(t, owner.get(counterPath).ok(), owner.get(counterPath).ok())
	return owner, newNode(t, owner.cluster, "b"), redeploy
}

func cookieOf(t *testing.T, r response) string {
	require.Len(t, r.Cookies(), 1)
	require.Equal(t, strings.TrimSuffix(counterPath, "/"), r.Cookies()[0].Path)
	return r.Cookies()[0].Name + "=" + r.Cookies()[0].Value
}

func TestACookieKeepsAVisitorAtOneInstanceThroughAnyNode(t *testing.T) {
	a, b, _ := withTwoInstances(t, yr.AffinityCookie)
	first := a.get(counterPath)
	for _, n := range []*node{a, a, b, b} {
		again := n.get(counterPath, "Cookie", "other=1; "+cookieOf(t, first))
		require.Equal(t, first.ok(), again.ok())
		require.Empty(t, again.Cookies())
	}
}

func TestAStaleCookieIsReplacedAndAMalformedOneIsRefused(t *testing.T) {
	a, _, _ := withTwoInstances(t, yr.AffinityCookie)
	stale := a.get(counterPath, "Cookie", "yr-affinity=0123456789abcdef")
	require.Equal(t, "reassigned", stale.Header.Get("X-Yr-Affinity"))
	require.Equal(t, stale.ok(), a.get(counterPath, "Cookie", cookieOf(t, stale)).ok())

	malformed := a.get(counterPath, "Cookie", "yr-affinity=instance-7")
	require.Contains(t, malformed.fails(400, 200400), "yr-affinity")
	require.Equal(t, "yr-affinity=", cookieOf(t, malformed))
}

func TestAHeaderKeepsEachOfItsValuesAtOneInstance(t *testing.T) {
	a, b, _ := withTwoInstances(t, yr.AffinityHeader+"x-user")
	long := strings.Repeat("b", 100)
	ada, bob := a.get(counterPath, "X-User", "ada").ok(), a.get(counterPath, "X-User", long).ok()
	require.NotEqual(t, ada, bob)
	for _, n := range []*node{a, b} {
		require.Equal(t, bob, n.get(counterPath, "X-User", long).ok())
		require.Equal(t, ada, n.get(counterPath, "X-User", "ada").ok())
	}
}

func TestASessionOfMCPStaysAtItsInstanceByDefault(t *testing.T) {
	a, b, _ := withTwoInstances(t, "")
	first := a.get(counterPath + "mcp")
	require.Empty(t, first.Cookies())
	id := first.Header.Get("Mcp-Session-Id")
	for _, n := range []*node{a, a, b, b} {
		again := n.get(counterPath+"mcp", "Mcp-Session-Id", id)
		require.Equal(t, strings.TrimSpace(first.ok())+" own\n", again.ok(), "the application gets the ID that it has made")
		require.Equal(t, id, again.Header.Get("Mcp-Session-Id"))
	}
}

func TestASessionOfMCPOverSSEStaysAtItsInstanceWithoutCookies(t *testing.T) {
	a, b, _ := withTwoInstances(t, "")
	endpoint := strings.Fields(b.get(counterPath + "sse").ok())[3]
	for _, n := range []*node{a, a, b, b} {
		n.post(counterPath+endpoint, "{}").ok()
	}
}

func TestOverHTTPSTheCookieWorksInAFrameOfAnotherSite(t *testing.T) {
	a, _, _ := withTwoInstances(t, yr.AffinityCookie)
	require.Contains(t, a.get(counterPath).Header.Get("Set-Cookie"), "HttpOnly; SameSite=Lax")
	set := a.get(counterPath, "X-Forwarded-Proto", "https", "Cookie", "yr-affinity=0123456789abcdef").Header["Set-Cookie"]
	require.Len(t, set, 2)
	require.Contains(t, set[0], "Max-Age=0")
	require.Contains(t, set[1], "Secure; SameSite=None; Partitioned")
}

func TestAVisitorStaysAtTheOldReleaseWhileItsConnectionLasts(t *testing.T) {
	a, _, redeploy := withTwoInstances(t, yr.AffinityCookie)
	first := a.get(counterPath)
	stream, err := a.client.Do(a.request(http.MethodGet, counterPath+"stream", "", "Cookie", cookieOf(t, first)))
	require.NoError(t, err)
	redeploy()
	require.Contains(t, []string{"3 \n", "4 \n"}, a.get(counterPath).ok())
	require.Equal(t, first.ok(), a.get(counterPath, "Cookie", cookieOf(t, first)).ok())

	require.NoError(t, stream.Body.Close())
	require.Eventually(t, func() bool { return a.Views()[0].Running == 0 }, time.Minute, time.Millisecond)
	require.Equal(t, "reassigned", a.get(counterPath, "Cookie", cookieOf(t, first)).Header.Get("X-Yr-Affinity"))
}

func TestAWebSocketGetsOneCloseFrameWhenItsServerEnds(t *testing.T) {
	long := "\x82\x7e\x01\x00" + strings.Repeat("\x88", 256)
	for sent, added := range map[string]string{
		"\x81\x02hi" + long: "\x88\x02\x03\xf4",
		"\x88\x02\x03\xe8":  "", // the server has closed it itself
		long[:len(long)-1]:  "", // the client would take it for the rest of that frame
	} {
		n := newNode(t, servicetest.New(t), "a")
		n.Deploy("socket", yr.Service{}, servicetest.Code{App: func(*inprocess.Worker) http.Handler {
			return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				conn, _, _ := http.NewResponseController(w).Hijack()
				defer conn.Close()
				_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n"+sent)
			})
		}})
		got, err := n.client.Do(n.request(http.MethodGet, "/apps/demo/socket/", "", "Connection", "Upgrade", "Upgrade", "websocket"))
		require.NoError(t, err)
		frames, _ := io.ReadAll(bufio.NewReader(got.Body))
		require.NoError(t, got.Body.Close())
		require.Equal(t, sent+added, string(frames))
	}
}
