package frontend_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/gateway"
	"yr/gateway/frontend"
	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// path calls the function "f", which most tests have.
const path = "/invocations/default/demo/f/"

var draft = servicetest.URN("f", "latest")

// withoutToken is a header by which a test says that the gateway has found no token in a request.
const withoutToken = "Test-Without-Token"

// node is a node with a front handler, which is served over the cluster's network in memory.
type node struct {
	*servicetest.Node
	t       *testing.T
	cluster *servicetest.Cluster
	handler *frontend.Handler
	server  *http.Server
	client  *http.Client
	stop    func() // as `yr stop` does
}

// onNode runs a test on virtual time.
func onNode(t *testing.T, test func(t *testing.T, n *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // a request that outlasts its node waits for its session's timeout
		test(t, newNode(t, servicetest.New(t), "a"))
	})
}

func newNode(t *testing.T, cluster *servicetest.Cluster, name yr.Node) *node {
	n := &node{Node: cluster.Node(name), t: t, cluster: cluster}
	network, clients := cluster.Network(name, "http"), gateway.NewClients(n.Agent)
	ctx, end := context.WithCancelCause(context.Background())
	n.handler = frontend.New(ctx, frontend.Options{
		Node: name, Services: n.Services, Registry: n.Registry, Records: cluster.Records, Client: clients.ForTenant, Dial: network.Dial,
		Folders: frontend.Folders{AppsDir: t.TempDir(), BufferDir: t.TempDir()},
	})
	mux := http.NewServeMux()
	n.handler.Register(mux)
	routes := n.handler.WithSites(n.handler.Wrap(mux))
	n.server = &http.Server{ReadHeaderTimeout: time.Minute, ErrorLog: log.New(failer{t}, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(withoutToken) != "" {
			r.Header.Del(withoutToken) // the owner trusts a request that a node forwards
			r = r.WithContext(frontend.Anonymous(r.Context(), yr.E("request", yr.Unauthorized, "it has no token")))
		}
		routes.ServeHTTP(w, r)
	})}
	n.server.BaseContext = func(net.Listener) context.Context { return ctx }
	go func() { _ = n.server.Serve(network.Listener) }()
	n.client = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return network.Dial(ctx, address) },
	}}
	n.stop = sync.OnceFunc(func() {
		ctx := context.Background()
		require.NoError(t, n.Close(ctx))
		end(services.ErrShutdown)
		require.NoError(t, n.server.Shutdown(ctx))
		n.handler.Close(context.Background())
		require.NoError(t, errors.Join(clients.Close(ctx), n.Member().Close(ctx)))
		n.client.CloseIdleConnections()
	})
	t.Cleanup(n.stop)
	return n
}

// failer fails the test with whatever the HTTP server logs, such as a panic.
type failer struct{ t *testing.T }

func (f failer) Write(line []byte) (int, error) {
	f.t.Errorf("%s", line)
	return len(line), nil
}

// script returns its event, unless that is a duration to sleep, "raise" or "crash".
func script(r *servicetest.Request) (string, error) {
	if d, err := time.ParseDuration(r.Event); err == nil {
		servicetest.Sleep(r.Worker, d)
	}
	switch r.Event {
	case "raise":
		return "", errors.New("the handler raised")
	case "crash":
		r.Exit()
	}
	return r.Event, nil
}

func (n *node) deploy(service yr.Service, handler func(*servicetest.Request) (string, error)) {
	n.t.Helper()
	n.Deploy("f", service, servicetest.Code{Handler: handler})
}

// response has been read to its end.
type response struct {
	*http.Response
	t    *testing.T
	body string
}

// request makes a request to this node. headers are names and values in turn.
func (n *node) request(method, path, body string, headers ...string) *http.Request {
	n.t.Helper()
	r, err := http.NewRequestWithContext(n.t.Context(), method, "http://"+string(n.Name)+path, strings.NewReader(body))
	require.NoError(n.t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	r.Host = r.Header.Get("Host")
	return r
}

func (n *node) do(r *http.Request) response {
	n.t.Helper()
	got, err := n.client.Do(r)
	require.NoError(n.t, err)
	defer got.Body.Close()
	body, err := io.ReadAll(got.Body)
	require.NoError(n.t, err)
	return response{got, n.t, string(body)}
}

func (n *node) post(path, body string, headers ...string) response {
	n.t.Helper()
	return n.do(n.request(http.MethodPost, path, body, headers...))
}

func (n *node) get(path string, headers ...string) response {
	n.t.Helper()
	return n.do(n.request(http.MethodGet, path, "", headers...))
}

// ok returns the body of a success.
func (r response) ok() string {
	r.t.Helper()
	require.Equal(r.t, http.StatusOK, r.StatusCode, r.body)
	return r.body
}

// fails checks the form of a failure, and returns its message.
func (r response) fails(status, code int) string {
	r.t.Helper()
	failure := decode[struct {
		Code    int
		Message string
		Trace   string `json:"trace_id"`
	}](r.t, r.body)
	require.Equal(r.t, []int{status, code}, []int{r.StatusCode, failure.Code}, r.body)
	require.Equal(r.t, strconv.Itoa(code), r.Header.Get("X-Inner-Code"))
	require.NotEmpty(r.t, failure.Trace)
	require.Equal(r.t, r.Header.Get("X-Trace-Id"), failure.Trace)
	return failure.Message
}

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(text), &v), text)
	return v
}

// advance lets virtual time pass.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
