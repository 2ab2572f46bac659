package telemetry

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/yr"
)

// Limits on the spans that a node keeps in memory. The oldest spans are dropped first.
const (
	maxRecentSpans = 20_000
	maxRecentBytes = 8 << 20 // of their texts
	maxShownName   = 256     // bytes of a name or a key
	maxShownValue  = 1 << 10
	maxShownFields = 64 // attributes
)

// SpanView shows a span.
type SpanView struct {
	ID         string            `json:"id"`
	Parent     string            `json:"parent"` // empty for the root span
	Name       string            `json:"name"`
	Service    string            `json:"service"`
	Node       yr.Node           `json:"node"` // the node that recorded the span
	Tenant     yr.Tenant         `json:"tenant"`
	Start      time.Time         `json:"start"`
	Duration   int64             `json:"duration_ns"`
	Error      string            `json:"error"`
	Attributes map[string]string `json:"attributes"`
}

// TraceView sums up the spans of a trace. Its name and tenant are those of the first span.
type TraceView struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	Tenant   yr.Tenant `json:"tenant"`
	Start    time.Time `json:"start"`
	Duration int64     `json:"duration_ns"`
	Spans    int       `json:"spans"`
	Failed   bool      `json:"failed"` // some span has an error
}

// TracePart sums up some spans of a trace, such as those of one node.
type TracePart struct {
	TraceView
	Root bool `json:"root"` // Name comes from the root span, which counts as first regardless of clock skew
}

// Merge adds more spans of the same trace.
func (p *TracePart) Merge(more TracePart) {
	if p.Spans == 0 {
		*p = more
		return
	}
	end := max(p.Start.UnixNano()+p.Duration, more.Start.UnixNano()+more.Duration)
	earlier := more.Start.Before(p.Start)
	if more.Root && !p.Root || more.Root == p.Root && earlier {
		p.Name, p.Tenant, p.Root = more.Name, more.Tenant, more.Root
	}
	if earlier {
		p.Start = more.Start
	}
	p.Duration, p.Spans, p.Failed = end-p.Start.UnixNano(), p.Spans+more.Spans, p.Failed || more.Failed
}

// NewestFirst sorts traces.
func NewestFirst(parts []TracePart) {
	slices.SortFunc(parts, func(a, b TracePart) int { return cmp.Or(b.Start.Compare(a.Start), cmp.Compare(a.ID, b.ID)) })
}

// TraceFilter selects the traces that have a span which meets all conditions. The zero value selects all.
type TraceFilter struct {
	Tenant yr.Tenant // spans of other tenants are left out altogether
	Name   string    // a part of the span's name
	Failed bool
	IDs    map[string]bool // nil: any
}

// recent holds the last spans of a node. They are never changed, so readers work on a copy of the list.
type recent struct {
	mu    sync.Mutex
	spans []*recentSpan // oldest first
	bytes int
}

type recentSpan struct {
	SpanView // without Attributes, because a map takes several times the memory of fields
	trace    string
	fields   [][2]string
	size     int
}

func failureOf(s sdktrace.Status) string {
	if s.Code != codes.Error {
		return ""
	}
	return cmp.Or(s.Description, "it failed")
}

func (r *recent) add(node yr.Node, tenant yr.Tenant, f *otelSpan) {
	service, _ := f.Resource.Set().Value(serviceKey)
	s := &recentSpan{trace: f.SpanContext.TraceID().String(), SpanView: SpanView{
		ID: f.SpanContext.SpanID().String(), Name: truncateUTF8(f.Name, maxShownName), Service: truncateUTF8(service.AsString(), maxShownName),
		Node: node, Tenant: tenant, Start: f.StartTime.UTC(), Duration: int64(max(0, f.EndTime.Sub(f.StartTime))),
		Error: truncateUTF8(failureOf(f.Status), maxSpanText),
	}}
	if f.Parent.HasSpanID() {
		s.Parent = f.Parent.SpanID().String()
	}
	s.size = len(s.Name) + len(s.Service) + len(s.Tenant) + len(s.Error)
	s.fields = make([][2]string, min(len(f.Attributes), maxShownFields))
	for i, a := range f.Attributes[:len(s.fields)] {
		s.fields[i] = [2]string{truncateUTF8(string(a.Key), maxShownName), truncateUTF8(a.Value.String(), maxShownValue)}
		s.size += len(s.fields[i][0]) + len(s.fields[i][1])
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.spans, r.bytes = append(r.spans, s), r.bytes+s.size
	for len(r.spans) > maxRecentSpans || r.bytes > maxRecentBytes {
		r.bytes -= r.spans[0].size
		r.spans[0], r.spans = nil, r.spans[1:]
	}
}

// recentOf returns the kept spans of a tenant, or of all.
func (t *Tracer) recentOf(tenant yr.Tenant) []*recentSpan {
	if t == nil {
		return nil
	}
	t.recent.mu.Lock()
	spans := slices.Clone(t.recent.spans)
	t.recent.mu.Unlock()
	return slices.DeleteFunc(spans, func(s *recentSpan) bool { return tenant != "" && s.Tenant != tenant })
}

// Traces sums up this node's recent spans by trace, the newest first.
func (t *Tracer) Traces(f TraceFilter) []TracePart {
	spans := t.recentOf(f.Tenant)
	at := map[string]int{}
	for _, s := range spans {
		if _, known := at[s.trace]; !known && (f.IDs == nil || f.IDs[s.trace]) && (!f.Failed || s.Error != "") && strings.Contains(s.Name, f.Name) {
			at[s.trace] = len(at)
		}
	}
	parts := make([]TracePart, len(at))
	for _, s := range spans {
		if i, selected := at[s.trace]; selected {
			parts[i].Merge(TracePart{TraceView{s.trace, s.Name, s.Tenant, s.Start, s.Duration, 1, s.Error != ""}, s.Parent == ""})
		}
	}
	NewestFirst(parts)
	return parts
}

// Spans returns this node's spans of a trace. If tenant is not empty, it returns only that tenant's spans.
func (t *Tracer) Spans(id trace.TraceID, tenant yr.Tenant) []SpanView {
	views, wanted := []SpanView{}, id.String()
	for _, s := range t.recentOf(tenant) {
		if s.trace == wanted {
			v := s.SpanView
			v.Attributes = make(map[string]string, len(s.fields))
			for _, field := range s.fields {
				v.Attributes[field[0]] = field[1]
			}
			views = append(views, v)
		}
	}
	return views
}
