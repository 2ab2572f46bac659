// Package traces serves the recent traces of all nodes, and receives spans from users' programs by OTLP/HTTP.
package traces

import (
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
)

const (
	// Path is the prefix of all routes.
	Path = "/yr/v1/traces"

	defaultLimit = 100
	maxWindow    = 500 // offset + limit; the ids of a page must fit into a URL
	protobuf     = "application/x-protobuf"
)

// List is a page of traces, the newest first. With several nodes, Total is a lower bound.
type List struct {
	httpapi.Page[telemetry.TraceView]
	Enabled bool `json:"enabled"` // some node records traces
}

// Trace is what the nodes still have of one trace, in the order in which the spans began.
type Trace struct {
	ID          string                `json:"id"`
	Spans       []telemetry.SpanView  `json:"spans"`
	Unreachable []httpapi.Unreachable `json:"unreachable,omitempty"`
}

// parts is a node's response to ?local=1.
type parts struct {
	httpapi.Page[telemetry.TracePart]
	Enabled bool `json:"enabled"`
}

// Handler serves the routes.
type Handler struct {
	Tracer *telemetry.Tracer // nil: this node records nothing, and still asks the others
	Fan    *fanout.Fan
}

// Register adds the routes.
func (h Handler) Register(mux *http.ServeMux) {
	mux.HandleFunc("GET "+Path, httpapi.JSONHandler(h.list))
	mux.HandleFunc("GET "+Path+"/{id}", httpapi.JSONHandler(h.show))
	mux.HandleFunc("POST "+Path, h.receive)
}

// list queries the nodes twice: for their newest matching traces, and then for every part of those traces.
func (h Handler) list(r *http.Request) (any, error) {
	ctx, q := r.Context(), r.URL.Query()
	limit, badLimit := httpapi.Number(q, "limit", defaultLimit, 1, maxWindow)
	offset, badOffset := httpapi.Number(q, "offset", 0, 0, maxWindow-limit)
	failed, badFailed := httpapi.Flag(q, "failed")
	local, badLocal := httpapi.Flag(q, "local")
	if err := cmp.Or(badLimit, badOffset, badFailed, badLocal); err != nil {
		return nil, err
	}
	filter := telemetry.TraceFilter{Tenant: yr.Tenant(q.Get("tenant")), Name: q.Get("name"), Failed: failed}
	if q.Has("ids") {
		filter.IDs = map[string]bool{}
		for id := range strings.SplitSeq(q.Get("ids"), ",") {
			filter.IDs[id] = true
		}
	}
	if local {
		return h.localParts(filter, limit), nil
	}
	others, missed := h.Fan.Others(ctx)
	found := h.gatherParts(ctx, others, filter, offset+limit)
	missed = append(missed, found.Unreachable...)
	if len(others) > 0 && len(found.Items) > 0 {
		byID := telemetry.TraceFilter{Tenant: filter.Tenant, IDs: map[string]bool{}}
		for _, p := range found.Items {
			byID.IDs[p.ID] = true
		}
		others = slices.DeleteFunc(others, func(n yr.NodeView) bool {
			return slices.ContainsFunc(missed, func(u httpapi.Unreachable) bool { return u.Node == n.ID })
		})
		again := h.gatherParts(ctx, others, byID, offset+limit)
		found.Items, missed = again.Items, append(missed, again.Unreachable...)
	}
	views := make([]telemetry.TraceView, len(found.Items))
	for i, p := range found.Items {
		views[i] = p.TraceView
	}
	list := List{httpapi.Slice(views, found.Total, offset, limit), found.Enabled}
	list.Unreachable = missed
	return list, nil
}

func (h Handler) localParts(f telemetry.TraceFilter, limit int) parts {
	all := h.Tracer.Traces(f)
	return parts{httpapi.Slice(all, len(all), 0, limit), h.Tracer != nil}
}

// gatherParts merges the responses of this node and others.
func (h Handler) gatherParts(ctx context.Context, others []yr.NodeView, f telemetry.TraceFilter, limit int) (all parts) {
	q := url.Values{"local": {"1"}, "limit": {strconv.Itoa(limit)}, "tenant": {string(f.Tenant)}, "name": {f.Name}, "failed": {strconv.FormatBool(f.Failed)}}
	if f.IDs != nil {
		q.Set("ids", strings.Join(slices.Collect(maps.Keys(f.IDs)), ","))
	}
	merged := map[string]telemetry.TracePart{}
	take := func(_ yr.NodeView, one parts) {
		all.Enabled, all.Total = all.Enabled || one.Enabled, max(all.Total, one.Total)
		for _, part := range one.Items {
			sum := merged[part.ID]
			sum.Merge(part)
			merged[part.ID] = sum
		}
	}
	take(yr.NodeView{}, h.localParts(f, limit))
	all.Unreachable = fanout.Get(ctx, h.Fan, others, Path, q, take)
	all.Items, all.Total = slices.Collect(maps.Values(merged)), max(all.Total, len(merged))
	telemetry.NewestFirst(all.Items)
	all.Items = all.Items[:min(len(all.Items), limit)]
	return all
}

func (h Handler) show(r *http.Request) (any, error) {
	const op = "show a trace"
	id, ok := tracectx.ParseID(r.PathValue("id"))
	if !ok {
		return nil, yr.E(op, yr.ParamInvalid, "%.40q is not a trace id, which is 32 hexadecimal digits or a UUID", r.PathValue("id"))
	}
	tenant := r.URL.Query().Get("tenant")
	t := Trace{ID: id.String(), Spans: h.Tracer.Spans(id, yr.Tenant(tenant))}
	if local, err := httpapi.Flag(r.URL.Query(), "local"); local || err != nil {
		return t, err
	}
	others, missed := h.Fan.Others(r.Context())
	t.Unreachable = append(missed, fanout.Get(r.Context(), h.Fan, others, Path+"/"+t.ID, url.Values{"local": {"1"}, "tenant": {tenant}}, func(_ yr.NodeView, one Trace) { t.Spans = append(t.Spans, one.Spans...) })...)
	if len(t.Spans)+len(t.Unreachable) == 0 {
		return nil, yr.E(op, yr.ObjectNotFound, "no node has a span of trace %s: tracing is off, the trace was not sampled, none of its spans has ended yet, or newer ones have replaced them", t.ID)
	}
	slices.SortFunc(t.Spans, func(a, b telemetry.SpanView) int {
		return cmp.Or(a.Start.Compare(b.Start), cmp.Compare(b.Duration, a.Duration), cmp.Compare(a.ID, b.ID))
	})
	return t, nil
}

// receive is the server side of OTLP/HTTP.
func (h Handler) receive(w http.ResponseWriter, r *http.Request) {
	if h.Tracer == nil {
		httpapi.NotOffered(w, "this node records no traces; start it with --enable_trace true")
		return
	}
	if r.Header.Get("Content-Type") != protobuf {
		httpapi.Write(w, http.StatusUnsupportedMediaType, httpapi.Error{Code: yr.ParamInvalid, Message: "spans are taken as " + protobuf + "; use the protocol http/protobuf"})
		return
	}
	body, err := bodyOf(r)
	rejected := 0
	if err == nil {
		rejected, err = h.Tracer.Receive(yr.Tenant(r.URL.Query().Get("tenant")), body)
	}
	if err != nil {
		httpapi.Fail(w, yr.Wrap("take spans", yr.ParamInvalid, err))
		return
	}
	var reply collectorpb.ExportTraceServiceResponse
	if rejected > 0 {
		reply.PartialSuccess = &collectorpb.ExportTracePartialSuccess{RejectedSpans: int64(rejected), ErrorMessage: "a span needs a trace id and a span id, and has at most 64 KiB"}
	}
	encoded, _ := proto.Marshal(&reply)
	w.Header().Set("Content-Type", protobuf)
	_, _ = w.Write(encoded)
}

func bodyOf(r *http.Request) (_ []byte, err error) {
	var body io.Reader = r.Body
	if r.Header.Get("Content-Encoding") == "gzip" {
		if body, err = gzip.NewReader(body); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(io.LimitReader(body, telemetry.MaxReceived+1))
}
