package tasks

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/ownership"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
	"yr/workloads/tasks/controllertest"
)

func request[T any](t *testing.T, handler http.Handler, status int, method, path string, body any) (response T) {
	t.Helper()
	text, err := json.Marshal(body)
	require.NoError(t, err)
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest(method, httpapi.TasksPath+path, bytes.NewReader(text)))
	require.Equal(t, status, w.Code, w.Body.String())
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &response))
	return response
}

func TestListsOfAllHomesAreOneAndTenantsStayApart(t *testing.T) {
	s, handler := controllertest.New(t), http.NewServeMux()
	Register(handler, NewForwarder(s.Sharded(), nil))
	var queues []tasks.Queue
	for i := range 6 {
		f := tasks.Function{Project: fmt.Sprint("p", i), Name: "f", Policy: tasks.Policy{Concurrency: 1, Grace: 9}, Environment: tasks.Environment{Tenant: yr.Tenant(fmt.Sprint("t", i/2))}}
		queues = append(queues, request[httpapi.TaskQueue](t, handler, 200, "POST", "/functions", controller.Declaration{Function: f, Code: []byte("code")}).Queue)
	}
	start := func(status int, query string, q tasks.Queue, parent tasks.ID) json.RawMessage {
		s.Advance(time.Second)
		return request[json.RawMessage](t, handler, status, "POST", query, controller.Start{Queue: q, Inputs: make([][]byte, 1), Delay: 999, Parent: parent})
	}
	var ids []tasks.ID
	for i := range 40 {
		var one []tasks.ID
		require.NoError(t, json.Unmarshal(start(200, "", queues[i*i/20%len(queues)], ""), &one))
		ids = slices.Insert(ids, 0, one...)
	}
	var listed []tasks.ID
	for page := (httpapi.TaskPage{Next: "first"}); page.Next != ""; {
		page = request[httpapi.TaskPage](t, handler, 200, "GET", "?limit=3&from="+string(page.Next), nil)
		require.LessOrEqual(t, len(page.Items), 3)
		for _, v := range page.Items {
			listed = append(listed, v.Invocation.ID)
		}
	}
	require.Equal(t, ids, listed)
	require.Len(t, request[[]tasks.Project](t, handler, 200, "GET", "/projects", nil), len(queues))
	require.Len(t, request[[]tasks.Project](t, handler, 200, "GET", "/projects?tenant=t1", nil), 2)
	request[any](t, handler, 400, "GET", "?state=none", nil)
	request[any](t, handler, 404, "GET", "/"+string(tasks.NewID(999, 0, 0)), nil)

	ofFirst := ids[len(ids)-1]
	require.NotContains(t, []controller.Shard{controller.ShardOf("p1"), controller.ShardOf("p2")}, controller.ShardOf("p0"))
	start(200, "?tenant=t0", queues[1], ofFirst)
	start(403, "?tenant=t1", queues[2], ofFirst)
}

func TestAStartThatArrivesAfterItsHomeHasEndedStartsNothing(t *testing.T) {
	s, atHome, far := controllertest.New(t), http.NewServeMux(), http.NewServeMux()
	node := s.Sharded()
	Register(atHome, NewForwarder(node, nil))
	var last []byte // request that the network has carried
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		last, _ = httputil.DumpRequest(r, true)
		atHome.ServeHTTP(w, r)
	}))
	defer server.Close()
	agent := controller.NewElector(controller.Options{Member: ownership.New(ownership.Options{Node: "agent", Records: s.Records})})
	Register(far, NewForwarder(agent, func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}))
	f := tasks.Function{Project: "p", Name: "f", Policy: tasks.Policy{Concurrency: 1, Grace: 9}}
	q := request[httpapi.TaskQueue](t, far, 200, "POST", "/functions", controller.Declaration{Function: f, Code: []byte("code")}).Queue
	request[[]tasks.ID](t, far, 200, "POST", "", controller.Start{Queue: q, Inputs: make([][]byte, 1), Delay: 999, Request: "r"})
	late, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(last)))
	require.NoError(t, err)

	require.NoError(t, node.Close(t.Context()))
	back, handler := s.Elector("a", 2), http.NewServeMux()
	s.WaitBalanced(back)
	Register(handler, NewForwarder(back, nil))
	handler.ServeHTTP(httptest.NewRecorder(), late)
	require.Len(t, request[httpapi.TaskPage](t, handler, 200, "GET", "", nil).Items, 1)
}

func TestAProjectWithoutAClaimStaysItsTenants(t *testing.T) {
	elector := controllertest.New(t).Sharded()
	nodeOf := func(tenant string) http.Handler { // each has an empty cache, as after a restart
		mux := http.NewServeMux()
		Register(mux, NewForwarder(elector, nil))
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.Header.Set("X-Tenant-Id", tenant)
			mux.ServeHTTP(w, r)
		})
	}
	declare := func(node http.Handler, tenant yr.Tenant) httpapi.TaskQueue {
		f := tasks.Function{Project: "p", Name: "f", Policy: tasks.Policy{Concurrency: 1, Grace: 9}, Environment: tasks.Environment{Tenant: tenant}}
		return request[httpapi.TaskQueue](t, node, 200, "POST", "/functions", controller.Declaration{Function: f, Code: []byte("code")})
	}
	queues := map[string]httpapi.TaskQueue{"shop": declare(nodeOf(""), "shop")} // older SDKs send no tenant
	queues["lab"], queues["default"] = declare(nodeOf("lab"), "lab"), declare(nodeOf("default"), "default")
	require.Equal(t, queues["shop"], declare(nodeOf("shop"), "shop"))
	for tenant, want := range queues {
		require.Equal(t, want, request[httpapi.TaskQueue](t, nodeOf(tenant), 200, "GET", "/functions?project=p&name=f", nil), tenant)
	}
	require.Equal(t, "p@lab", request[tasks.Project](t, nodeOf("lab"), 200, "DELETE", "/projects?name=p", nil).Name)
}

func TestSchedulesOfAllHomesHavePages(t *testing.T) {
	handler := http.NewServeMux()
	Register(handler, NewForwarder(controllertest.New(t).Sharded(), nil))
	for _, project := range []string{"r", "p", "q/1"} {
		for _, name := range []string{"c", "a", "b"} {
			f := tasks.Function{Project: project, Name: name, Policy: tasks.Policy{Concurrency: 1}}
			d := controller.Declaration{Function: f, Code: []byte("code"), Deploy: true, Cron: "@daily"}
			request[any](t, handler, 200, "POST", "/functions", d)
		}
	}
	request[any](t, handler, 200, "DELETE", "/schedules?project=r&name=b", nil)
	for query, want := range map[string][]string{
		"limit=2":                    {"p/a", "p/b"},
		"limit=2&from=p/c":           {"p/c", "q/1/a"},
		"from=q%252F1/c":             {"q/1/c", "r/a", "r/c"},
		"name=b":                     {"p/b", "q/1/b"},
		"project=p&from=p/b&limit=1": {"p/b"},
	} {
		var got []string
		for _, s := range request[[]tasks.ScheduleView](t, handler, 200, "GET", "/schedules?"+query, nil) {
			got = append(got, s.Project+"/"+s.Name)
		}
		require.Equal(t, want, got, query)
	}
	request[any](t, handler, 400, "GET", "/schedules?limit=-1", nil)
	require.NotEmpty(t, request[[]tasks.Project](t, handler, 200, "GET", "/projects", nil)[0].Schedules)
	require.Empty(t, request[[]tasks.Project](t, handler, 200, "GET", "/projects?schedules=0", nil)[0].Schedules)
}
