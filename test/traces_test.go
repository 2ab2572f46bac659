package test

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"yr/gateway/traces"
	"yr/pkg/telemetry"
	"yr/sdk/go/yr"
	"yr/test/harness"
)

var tracedShop = filepath.Join(harness.Root(), "test", "testdata", "traces")

// importShop begins a driver that uses it.
var importShop = fmt.Sprintf("yr.init(yr.Config(load_paths=[%q]))\nsys.path.append(%[1]q)\nimport shop\n", tracedShop)

// otlpCollector receives OTLP, by gRPC or by HTTP.
type otlpCollector struct {
	collectorpb.UnimplementedTraceServiceServer
	mu     sync.Mutex
	traces map[string][]telemetry.SpanView
}

func (c *otlpCollector) Export(_ context.Context, r *collectorpb.ExportTraceServiceRequest) (*collectorpb.ExportTraceServiceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.traces == nil {
		c.traces = map[string][]telemetry.SpanView{}
	}
	for _, resource := range r.ResourceSpans {
		for _, scope := range resource.ScopeSpans {
			for _, s := range scope.Spans {
				v := telemetry.SpanView{ID: hex.EncodeToString(s.SpanId), Parent: hex.EncodeToString(s.ParentSpanId), Name: s.Name, Error: s.Status.GetMessage(), Attributes: map[string]string{}}
				for _, a := range slices.Concat(resource.Resource.Attributes, s.Attributes) {
					v.Attributes[a.Key] = strings.Join(strings.Fields(strings.Replace(a.Value.String(), ":", " ", 1)), " ")
				}
				for _, e := range s.Events {
					v.Attributes["event"] = e.Name
				}
				id := hex.EncodeToString(s.TraceId)
				c.traces[id] = append(c.traces[id], v)
			}
		}
	}
	return &collectorpb.ExportTraceServiceResponse{}, nil
}

func (c *otlpCollector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var request collectorpb.ExportTraceServiceRequest
	if body, _ := io.ReadAll(r.Body); r.URL.Path != "/v1/traces" || r.Header.Get("X-Key") != "k" || proto.Unmarshal(body, &request) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	_, _ = c.Export(r.Context(), &request)
}

func (c *otlpCollector) spans(id string) []telemetry.SpanView {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.traces[id])
}

// drawTrace shows spans as a tree, with siblings sorted and failures marked. The stages of a new instance depend on timing, and are left out.
func drawTrace(spans []telemetry.SpanView, parent, indent string) string {
	var trees []string
	for _, s := range spans {
		if s.Parent == parent && !strings.HasPrefix(s.Name, "yr.instance.") && s.Name != "yr.schedule.local" {
			line := "\n" + indent + s.Name
			if s.Error != "" {
				line += " !"
			}
			trees = append(trees, line+drawTrace(spans, s.ID, indent+"  "))
		}
	}
	slices.Sort(trees)
	return strings.Join(trees, "")
}

func awaitTrace(t *testing.T, spans func() []telemetry.SpanView, parent, want string) map[string]telemetry.SpanView {
	t.Helper()
	byName := map[string]telemetry.SpanView{}
	harness.Eventually(t, "the trace"+want+"\n", func() (bool, string) {
		got := spans()
		for _, s := range got {
			byName[s.Name] = s
		}
		return drawTrace(got, parent, "") == want, fmt.Sprintf("%s\nof %d spans", drawTrace(got, parent, ""), len(got))
	})
	return byName
}

func keptSpans(f *harness.Frontend, id string) func() []telemetry.SpanView {
	return func() []telemetry.SpanView {
		var trace traces.Trace
		_ = json.Unmarshal([]byte(f.Ask("GET /yr/v1/traces/"+id, nil, f.Token()).Body), &trace)
		return trace.Spans
	}
}

func listTraces(t *testing.T, f *harness.Frontend, query string) (list traces.List) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(f.Ask("GET /yr/v1/traces?"+query, nil, f.Token()).OK()), &list))
	return list
}

func TestOneTraceGoesThroughEverything(t *testing.T) {
	t.Parallel()
	const id, caller = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	c := harness.NewComputer(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	ln, err := a.Host.Listen()
	require.NoError(t, err)
	collector, server := new(otlpCollector), grpc.NewServer()
	collectorpb.RegisterTraceServiceServer(server, collector)
	go server.Serve(ln)
	defer server.Stop()
	flags := []string{"--enable_trace", "true", "--trace_config", fmt.Sprintf(
		`{"otlpGrpcExporter":{"enable":true,"endpoint":%q},"logFileExporter":{"enable":true},"sampleRatio":0}`, ln.Addr())}
	a.Env, b.Env = []string{"NO_PROXY=*"}, []string{"NO_PROXY=*"}
	a.StartMaster(flags...)
	b.Join(flags...)
	c.Whole()
	a.Run(importShop + `yr.actors.register(shop.Stock)`)
	f, other := a.Frontend(), b.Frontend()
	f.Register("checkout", harness.JSON{"handler": "shop.checkout", "codePath": tracedShop, "timeout": 120})
	event := harness.JSON{"node": other.URL(), "token": harness.Token, "authority": b.Session.DataDir + "/tls/ca.crt"}
	other.Ask(harness.Invocation("checkout"), event, "Traceparent: 00-"+id+"-"+caller+"-01").OK()

	const want = `
POST demo/checkout
  invoke demo/checkout
    checkout
      invoke shop.Cart.add
        invoke shop.leaf
      invoke shop.price
        look up
          inner
            invoke shop.leaf
      yr.create
        invoke shop.leaf
    task order
      attempt order
        invoke shop.leaf
      attempt order !
        step reserve
          actor Stock.take
            actor Stock.note
              invoke shop.leaf`
	exported := awaitTrace(t, func() []telemetry.SpanView { return collector.spans(id) }, caller, want)
	require.Subset(t, exported["checkout"].Attributes, map[string]string{"items": "int_value 3", "gift": "bool_value false", "event": "paid", "yr.tenant": `string_value "default"`})
	require.Equal(t, `string_value "faas-frontend"`, exported["POST demo/checkout"].Attributes["service.name"])
	require.Equal(t, exported["yr.create"].ID, exported["yr.instance.deploy"].Parent)
	kept := awaitTrace(t, keptSpans(other, id), caller, want)
	require.Equal(t, []any{"prices", "b", "a"}, []any{kept["look up"].Service, string(kept["look up"].Node), string(kept["task order"].Node)})
	require.Equal(t, "b", kept["invoke shop.price"].Attributes["yr.worker.node"])

	for query, found := range map[string]bool{
		"": true, "failed=1": true, "name=look": true, "name=attempt&failed=1": true, "tenant=default": true,
		"name=look&failed=1": false, "name=nothing": false, "tenant=other": false, "offset=1": false,
	} {
		list := listTraces(t, f, query)
		if require.True(t, list.Enabled); !found {
			require.Empty(t, list.Items, query)
			continue
		}
		require.Len(t, list.Items, 1, "at a ratio of 0, only the caller's trace is recorded")
		got := list.Items[0]
		require.Equal(t, []any{id, "POST demo/checkout", len(collector.spans(id)), true}, []any{got.ID, got.Name, got.Spans, got.Failed}, query)
	}
	f.Ask("GET /yr/v1/traces/"+id+"?tenant=other", nil, f.Token()).Fails(404, 4299, "no node has a span")
	require.Equal(t, 400, f.Ask("GET /yr/v1/traces/zebra", nil, f.Token()).Status)
	require.Equal(t, 400, f.Ask("GET /yr/v1/traces?limit=400&offset=101", nil, f.Token()).Status)
	harness.Eventually(t, "the log of spans", func() (bool, string) {
		paths, _ := filepath.Glob(filepath.Join(a.Prefix, "2*", "logs", "a-trace.log"))
		text, _ := os.ReadFile(strings.Join(paths, ""))
		return strings.Contains(string(text), `"name":"task order"`) && strings.Contains(string(text), "trace info"), string(text)
	})
}

func TestTracesOfOneNode(t *testing.T) {
	t.Parallel()
	collector := new(otlpCollector)
	server := httptest.NewServer(collector)
	defer server.Close()
	c := harness.New(t)
	c.Env = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + server.URL, "OTEL_EXPORTER_OTLP_HEADERS=x-key=k", "OTEL_BSP_SCHEDULE_DELAY=20", "OTEL_RESOURCE_ATTRIBUTES=team=blue"}
	c.MustStart("--enable_trace", "true")
	exported := func(id string) func() []telemetry.SpanView {
		return func() []telemetry.SpanView { return collector.spans(strings.TrimSpace(id)) }
	}
	f := c.Frontend()
	for _, name := range []string{"plain", "relay", "site"} {
		f.Register(name, harness.JSON{"handler": "shop." + name, "codePath": tracedShop})
	}

	t.Run("a UUID becomes the trace id", func(t *testing.T) {
		const uuid = "123e4567-e89b-42d3-a456-426614174000"
		answer := f.Ask(harness.Invocation("relay"), "{}", "X-Trace-Id: "+uuid)
		require.Equal(t, "false", answer.OK(), "yr does not import OpenTelemetry")
		spans := awaitTrace(t, keptSpans(f, uuid), "", `
POST demo/relay
  invoke demo/relay
    POST demo/plain
      invoke demo/plain
        invoke shop.leaf`)
		require.Equal(t, "00-"+strings.ReplaceAll(uuid, "-", "")+"-"+spans["POST demo/relay"].ID+"-01", answer.Header.Get("Traceparent"))
	})
	t.Run("a caller that does not sample is followed", func(t *testing.T) {
		const id = "1af7651916cd43dd8448eb211c80319c"
		f.Ask(harness.Invocation("relay"), "{}", "Traceparent: 00-"+id+"-b7ad6b7169203331-00").OK()
		later := f.Ask(harness.Invocation("plain"), "{}", "X-Invoke-Type: async").Field("requestId")
		awaitTrace(t, exported(later), "", "\nPOST demo/plain\n  invoke demo/plain\n    invoke shop.leaf")
		require.Empty(t, collector.spans(id))
		require.Len(t, listTraces(t, f, "name=demo/plain").Items, 2, "the one before, and the asynchronous call")
	})
	t.Run("a web application", func(t *testing.T) {
		id := f.Ask("GET /apps/demo/site/door", nil).Header.Get("X-Trace-Id")
		spans := awaitTrace(t, exported(id), "", "\nGET demo/site !\n  invoke shop.leaf")
		require.Subset(t, spans["GET demo/site"].Attributes, map[string]string{"http.response.status_code": "int_value 503", "team": `string_value "blue"`})
	})
	t.Run("a Python driver", func(t *testing.T) {
		id := c.For(t).Run(importShop + `
from opentelemetry.sdk.trace import TracerProvider

@yr.invoke
def broken():
    raise ValueError("out of cheese")

@yr.invoke
def own():
    from opentelemetry import trace
    return trace.get_current_span().get_span_context().span_id

with fails(ValueError):
    yr.get(broken.invoke())
assert len({yr.get(own.invoke()) for _ in range(3)} - {0}) == 3
with TracerProvider().get_tracer("t").start_as_current_span("outer") as span:
    with yr.trace.SpanContext("large \udc80") as large:
        for n in range(5000):
            large.add_event("e", {"text": "x" * 5000})
    yr.get(shop.Waiter.invoke().wait.invoke())
say(f"{span.context.trace_id:032x} {span.context.span_id:016x}")
`)
		id, parent, _ := strings.Cut(strings.TrimSpace(id), " ")
		awaitTrace(t, exported(id), parent, "\ninvoke shop.Waiter.wait\n  invoke shop.leaf\nlarge \\udc80\nyr.create")
		failed := listTraces(t, f, "failed=1&name=broken").Items
		require.Len(t, failed, 1)
		require.Contains(t, keptSpans(f, failed[0].ID)()[0].Error, "out of cheese")
	})
	t.Run("a Go program", func(t *testing.T) {
		client, err := yr.Open(t.Context(), yr.Options{Socket: c.Session.Socket, Tenant: "gophers"})
		require.NoError(t, err)
		defer client.Close()
		ctx, span := sdktrace.NewTracerProvider().Tracer("t").Start(t.Context(), "outer")
		counter, err := client.Class("collections", "Counter").Create(ctx)
		require.NoError(t, err)
		_, err = yr.Get[int](ctx, counter.Call(ctx, "total"))
		require.NoError(t, err)
		id := span.SpanContext().TraceID().String()
		awaitTrace(t, keptSpans(f, id+"?tenant=gophers"), span.SpanContext().SpanID().String(), "\ninvoke collections.Counter.total\nyr.create")
		require.Empty(t, keptSpans(f, id+"?tenant=default")())
	})
	t.Run("a task goes on in its trace after a restart", func(t *testing.T) {
		c := c.For(t)
		task := strings.TrimSpace(c.Run(importShop + `say(shop.patient.start().id)`))
		id := f.Ask("GET /yr/v1/tasks/"+task, nil, f.Token()).Field("trace")
		harness.Eventually(t, "its sleep", func() (bool, string) { return len(collector.spans(id)) == 1, "" })
		daemon := c.Child()
		require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
		c.Restarted(daemon)
		c.Run("yr.init()\nrun = yr.tasks.Run(sys.argv[1])\nrun.send('go')\nrun.result()", task)
		awaitTrace(t, exported(id), "", "\ntask patient\n  attempt patient\n  attempt patient\n    invoke shop.leaf")
	})
}

// The exporters wait for an hour here, so whatever waited for them would not end.
func TestACollectorThatIsDownOrSlowDelaysNothing(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // it accepts nobody
	require.NoError(t, err)
	defer silent.Close()
	hangsUp := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer hangsUp.Close()
	c := harness.New(t)
	c.Env = []string{"OTEL_BSP_MAX_QUEUE_SIZE=100", "OTEL_BSP_EXPORT_TIMEOUT=3600000", "OTEL_EXPORTER_OTLP_TIMEOUT=3600000"}
	c.MustStart("--enable_trace", "true", "--trace_config", fmt.Sprintf(
		`{"otlpGrpcExporter":{"enable":true,"endpoint":%q},"otlpHttpExporter":{"enable":true,"endpoint":%q}}`, silent.Addr(), hangsUp.URL))
	c.Run(importShop + `yr.get([shop.leaf.invoke() for _ in range(2000)])`)
	f := c.Frontend()
	harness.Eventually(t, "the count of dropped spans", func() (bool, string) {
		text := f.Ask("GET /metrics", nil, f.Token()).OK()
		counted := func(labels string) bool {
			_, rest, found := strings.Cut(text, "yr_trace_spans_dropped_total{"+labels+"} ")
			return found && !strings.HasPrefix(rest, "0\n")
		}
		return strings.Contains(text, "yr_trace_spans_total 2000\n") && counted(`exporter="otlp_grpc",reason="queue_full"`) && counted(`exporter="otlp_http",reason="export_failed"`), text
	})
	require.Equal(t, 2000, listTraces(t, f, "").Total)
	c.Stop()
	require.Contains(t, c.Logs(), "the node stops before its last spans are exported")
}
