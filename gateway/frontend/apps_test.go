package frontend_test

// Web applications listen on real Unix sockets, so these tests run on the real clock.

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
)

// received is a request as the application got it.
type received struct {
	Method, URI, Body string
	Header            http.Header
}

// shop answers with the request that it got, except at some paths.
func shop(worker *inprocess.Worker) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path[strings.LastIndexByte(r.URL.Path, '/'):] {
		case "/crash":
			worker.Exit()
			panic(http.ErrAbortHandler)
		case "/hang":
			<-r.Context().Done()
		case "/endless":
			_, _ = io.WriteString(w, "first line\n")
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		case "/upgrade":
			conn, buffered, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
			_, _ = io.Copy(conn, buffered)
		case "/missing":
			w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
			http.Error(w, "no such article", http.StatusNotFound)
		default:
			body, _ := io.ReadAll(r.Body)
			_ = json.NewEncoder(w).Encode(received{r.Method, r.RequestURI, string(body), r.Header})
		}
	})
}

// withShop returns a node that has that application as demo/shop.
func withShop(t *testing.T, service yr.Service, hosts ...string) *node {
	t.Parallel()
	n := newNode(t, servicetest.New(t), "a")
	f := n.cluster.Function("shop", service, servicetest.Code{App: shop})
	f.Hosts = hosts
	n.Store(f)
	return n
}

func TestARequestOfAnySizeReachesAnApplicationUnchanged(t *testing.T) {
	n := withShop(t, yr.Service{})
	const uri = "/apps/demo/shop/cart/a%2Fb?color=red;size=9"
	for _, size := range []int{0, 100, 16 << 10, 16<<10 + 1, 1 << 20} {
		body := strings.Repeat("x", size)
		got := decode[received](t, n.do(n.request(http.MethodPut, uri, body, "X-Own", "mine", "Keep-Alive", "5", "X-Yr-App", "own")).ok())
		require.Equal(t, []string{http.MethodPut, uri, "mine"}, []string{got.Method, got.URI, got.Header.Get("X-Own")})
		require.True(t, got.Body == body, "%d of %d bytes", len(got.Body), size)
		require.Equal(t, []string{"secret /apps/demo/shop 127.0.0.1"}, got.Header["X-Yr-App"], "the secret, the prefix and the client")
		require.NotContains(t, got.Header, "Keep-Alive")
	}
}

func TestTheAnswerOfAnApplicationReachesTheVisitorUnchanged(t *testing.T) {
	got := withShop(t, yr.Service{}).get("/apps/default@demo/shop/missing")
	require.Equal(t, []any{http.StatusNotFound, "no such article\n", []string{"a=1", "b=2"}}, []any{got.StatusCode, got.body, got.Header["Set-Cookie"]})
	require.NotEmpty(t, got.Header.Get("X-Request-Id"))
}

func TestAnAnswerIsPassedOnAsItComesAndHoldsItsSlot(t *testing.T) {
	n := withShop(t, yr.Service{})
	got, err := n.client.Do(n.request(http.MethodGet, "/apps/demo/shop/endless", ""))
	require.NoError(t, err)
	defer got.Body.Close()
	line, err := bufio.NewReader(got.Body).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "first line\n", line)
	require.Equal(t, 1, n.Views()[0].Running)
}

func TestAnUpgradedConnectionPassesThroughAnotherNode(t *testing.T) {
	n := withShop(t, yr.Service{})
	n.get("/apps/demo/shop/").ok()
	other := newNode(t, n.cluster, "b")
	got, err := other.client.Do(other.request(http.MethodGet, "/apps/demo/shop/upgrade", "", "Connection", "Upgrade", "Upgrade", "echo"))
	require.NoError(t, err)
	defer got.Body.Close()
	require.Equal(t, http.StatusSwitchingProtocols, got.StatusCode)
	_, err = io.WriteString(got.Body.(io.Writer), "ping\n")
	require.NoError(t, err)
	line, err := bufio.NewReader(got.Body).ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "ping\n", line)
}

func TestBelowAppsAFailureHasTheStatusThatFits(t *testing.T) {
	n := withShop(t, yr.Service{})
	n.deploy(yr.Service{}, script)
	n.Deploy("impatient", yr.Service{Timeout: 1}, servicetest.Code{App: shop})
	n.get("/apps/demo/other/").fails(404, 150424)
	n.get("/apps/demo/impatient/hang").fails(504, 4010)
	n.post("/apps/demo/shop/crash", "once").fails(502, 1007)
	n.get("/apps/demo/shop/").ok()
	require.Contains(t, n.get("/apps/demo/f/").fails(400, 200400), path)
	require.Contains(t, n.post("/invocations/default/demo/shop/", "{}").fails(400, 200400), "/apps/demo/shop/")
}

func TestAHostNameLeadsToItsApplicationWithoutAPrefix(t *testing.T) {
	n := withShop(t, yr.Service{}, "shop.example.com")
	n.deploy(yr.Service{}, script)
	for _, uri := range []string{"/", "/cart?color=red", path} {
		got := decode[received](t, n.post(uri, "{}", "Host", "Shop.Example.com:8080").ok())
		require.Equal(t, []string{uri, "secret  127.0.0.1"}, []string{got.URI, got.Header.Get("X-Yr-App")})
	}
	require.Equal(t, http.StatusNotFound, n.get("/cart", "Host", "other.example.com").StatusCode)
}

func TestUnderAnyHostOnlyTheFunctionsThatACallerMayCallKeepTheirPaths(t *testing.T) {
	n := withShop(t, yr.Service{Public: true}, yr.AnyHost)
	n.deploy(yr.Service{}, script)
	require.Equal(t, "event", n.post(path, "event").ok())
	require.Equal(t, path, decode[received](t, n.post(path, "event", withoutToken, "1").ok()).URI)
}
