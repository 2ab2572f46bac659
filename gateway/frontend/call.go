package frontend

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"yr/pkg/functions"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
	"yr/workloads/services"
)

// maxTraceID is the maximum length, in bytes, of a trace ID that a caller supplies.
const maxTraceID = 128

// call is the state of one request to a handler or a web application.
type call struct {
	services.Request
	requested yr.URN        // its version may be an alias
	caller    tracectx.Span // the parent of own
	own       tracectx.Span // also Request.Parent, if it is traced
	span      string        // the traceparent for user code and the response
	begun     time.Time
	app       bool
	visitor   bool // see isVisitor
	status    int  // of a success

	method, path string
	client       string // its address
	mount        string // the beginning of path that the gateway has added for a host name or a port

	hasFiles bool     // the web application declares folders, or the forwarding node may know of some
	download download // of a web application
}

// headerValue is a faster Header.Get for a name in canonical form.
func headerValue(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// newCall assigns a request its ID and its span.
func newCall(r *http.Request) *call {
	id := tracectx.NewTraceID()
	c := &call{begun: time.Now(), status: http.StatusOK, method: r.Method, path: r.URL.Path}
	c.ID = id.String()
	c.Trace = cmp.Or(headerValue(r.Header, "X-Trace-Id"), headerValue(r.Header, "X-Request-Id"))
	c.Trace = strings.ToValidUTF8(c.Trace[:min(len(c.Trace), maxTraceID)], "?")
	c.caller = tracectx.OfCaller(headerValue(r.Header, "Traceparent"), c.Trace)
	if c.caller.IsZero() {
		c.caller.TraceID, c.Trace = id, cmp.Or(c.Trace, c.ID)
	} else if c.Trace == "" {
		c.Trace = c.caller.TraceID.String()
	}
	c.own = c.caller.Child()
	c.span = c.untraced().String()
	return c
}

// untraced returns the parent span for user code while tracing is off. To keep that code's own tracing working, it is the
// caller's span, or else a sampled span: OpenTelemetry's default sampler follows the parent.
func (c *call) untraced() tracectx.Span {
	if c.caller.SpanID.IsValid() {
		return c.caller
	}
	parent := c.own
	parent.Sampled = true
	return parent
}

// trace makes the sampling decision, unless the caller has made it. User code receives the decision in its traceparent.
func (h *Handler) trace(c *call) {
	switch {
	case h.Tracer == nil:
	case c.caller.SpanID.IsValid():
		c.Parent, c.span = c.own, c.own.String()
	default:
		c.own.Sampled = h.Tracer.Sample()
		if c.own.Sampled {
			c.Parent = c.own
		}
		c.span = c.own.String()
	}
}

// setIDHeaders sets the request and trace IDs in headers for the caller or for user code.
func (c *call) setIDHeaders(h http.Header) {
	values := []string{c.ID, c.Trace, c.span}
	h["X-Request-Id"], h["X-Trace-Id"], h["Traceparent"] = values[0:1:1], values[1:2:2], values[2:]
}

// parseName parses a function name that invokedName has returned.
func parseName(name string) (yr.URN, error) {
	tenant, rest, short := strings.Cut(name, "/")
	if short {
		service, function, _ := strings.Cut(rest, "/")
		return urnOf(yr.Tenant(tenant), service, function), nil
	}
	u, err := yr.ParseURN(name)
	if err != nil {
		return u, services.BadRequest.Errorf("%.400s", err)
	}
	u.Version = strings.TrimLeft(u.Version, "!$")
	return u, nil
}

// urnOf names FUNCTION[:VERSION] of a service. An alias may have a ! before it.
func urnOf(tenant yr.Tenant, service, function string) yr.URN {
	function, version, _ := strings.Cut(function, ":")
	return yr.URN{Tenant: tenant, Name: yr.ServiceName(service, function), Version: cmp.Or(strings.TrimLeft(version, "!$"), "latest")}
}

// trustedHeaders require a token, because they select or hold resources, expose logs, or make the node send requests.
var trustedHeaders = [...]string{
	"X-Instance-Cpu", "X-Instance-Memory", "X-Instance-Custom-Resource", "X-Instance-Customresource", "X-Instance-Label", "X-Pool-Label",
	"X-Instance-Session", "X-Session-Context", "X-Invoke-Type", "X-Webhook-Url", "X-Log-Type", forwardedHeader,
}

// admit checks that the function exists and that the caller may call it. Its errors do not reveal to anonymous callers which
// functions exist. It also marks a request whose prefix the application must not see.
func (h *Handler) admit(r *http.Request, c *call) (err error) {
	draft := h.Registry.Get(c.requested.Draft())
	if denial, anonymous := r.Context().Value(anonymousKey{}).(error); anonymous {
		if !isPublic(r, draft) {
			return denial
		}
		for _, name := range trustedHeaders {
			if _, present := r.Header[name]; present {
				return fmt.Errorf("the function is public, but the header %s is not: %w", name, denial)
			}
		}
	}
	if draft == nil {
		if draft, err = h.Registry.Current(r.Context(), c.requested.Draft()); err != nil {
			return err
		}
	}
	if draft.Kind != yr.KindService {
		return services.BadRequest.Errorf("%s is of the kind %s, and only the kind faas takes requests", draft.URN, draft.Kind)
	}
	c.hasFiles = c.app && (len(draft.Service.Files) > 0 || r.Header[forwardedHeader] != nil)
	if c.app && r.Header[siteHeader] == nil && mustHidePrefix(r, draft) {
		r.Header.Set(siteHeader, prefixHidden)
	}
	return nil
}

// route selects the version. A session stays with the version that its alias first resolved to.
func (h *Handler) route(r *http.Request, c *call) (err error) {
	u := c.requested
	if draft := h.Registry.Get(u.Draft()); draft != nil && c.app {
		if c.Affinity, err = readAffinity(r, &draft.Service); err != nil {
			return err
		}
		if alias, ok := draft.Aliases[u.Version]; ok && c.Affinity != (services.Affinity{}) {
			if bound, ok := h.Services.VersionOf(u, functions.Targets(alias), &c.Request); ok {
				u = bound
			}
		}
	}
	if c.Session.ID != "" {
		if draft := h.Registry.Get(u.Draft()); draft != nil {
			if pinned, ok := h.Services.Pinned(u, functions.Targets(draft.Aliases[u.Version]), c.Session.ID); ok {
				u = pinned
			}
		}
	}
	parameters := aliasParameters(headerValue(r.Header, "X-Invoke-Alias"))
	if c.Function, c.URN, err = h.Registry.Route(u, parameters); err != nil {
		h.Registry.Refresh(r.Context(), u)
		c.Function, c.URN, err = h.Registry.Route(u, parameters)
	}
	if err == nil && c.app && c.URN != c.URN.Draft() { // a version keeps the setting that it was published with
		c.Affinity, err = readAffinity(r, &c.Function.Service)
	}
	return err
}

// aliasParameters reads a JSON object, or key=value&key=value.
func aliasParameters(text string) map[string]string {
	if text == "" {
		return nil
	}
	parameters := map[string]string{}
	var object map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &object) != nil {
		query, _ := url.ParseQuery(text)
		for key := range query {
			parameters[key] = query.Get(key)
		}
	}
	for key, raw := range object {
		value := string(raw)
		_ = json.Unmarshal(raw, &value) // values other than strings stay as they are written
		parameters[key] = value
	}
	return parameters
}

// prepare reads the headers that say where a request runs.
func (h *Handler) prepare(r *http.Request, c *call) error {
	header := r.Header
	if text := headerValue(header, "X-Instance-Session"); text != "" {
		var s struct {
			SessionID   string
			SessionTTL  int32
			Concurrency int
		}
		if json.Unmarshal([]byte(text), &s) != nil || s.SessionID == "" {
			return services.BadSession.Errorf(`X-Instance-Session is %.100q; write {"sessionID":"abc","sessionTTL":10,"concurrency":1}`, text)
		}
		c.Session = services.Session{ID: s.SessionID, TTL: time.Duration(s.SessionTTL) * time.Second, Slots: s.Concurrency}
	}
	if err := h.route(r, c); err != nil {
		return err
	}
	if text := headerValue(header, "X-Session-Context"); text != "" && c.Function.Service.Contexts {
		var s struct{ SessionCtx string }
		if json.Unmarshal([]byte(text), &s) != nil || len(s.SessionCtx) > services.MaxID || strings.ContainsRune(s.SessionCtx, 0) {
			return services.BadSession.Errorf(`X-Session-Context is %.100q; write {"sessionCtx":"abc"}, with at most %d bytes`, text, services.MaxID)
		}
		c.Pool.Context = s.SessionCtx
	}
	c.Pool.Label, c.Pool.NodeLabel = headerValue(header, "X-Instance-Label"), headerValue(header, "X-Pool-Label")
	return cmp.Or(
		amount(header, "X-Instance-Cpu", &c.Pool.CPU, functions.MaxCPU),
		amount(header, "X-Instance-Memory", &c.Pool.Memory, maxMemory),
		resources(cmp.Or(headerValue(header, "X-Instance-Custom-Resource"), headerValue(header, "X-Instance-Customresource")), &c.Pool.Resources),
	)
}

const maxMemory = 1 << 30 // MB

func amount(h http.Header, name string, into *float64, limit int) error {
	text := headerValue(h, name)
	if text == "" {
		return nil
	}
	n, err := strconv.Atoi(text)
	*into = float64(n)
	if err != nil || n < 0 || n > limit {
		return services.BadRequest.Errorf("%s is %.40q; a whole number up to %d is possible", name, text, limit)
	}
	return nil
}

// resources parses custom resources into canonical JSON, so that equal demands share a pool.
func resources(text string, into *string) error {
	if text == "" {
		return nil
	}
	var amounts map[string]float64
	if json.Unmarshal([]byte(text), &amounts) != nil {
		return services.BadRequest.Errorf(`X-Instance-Custom-Resource is %.100q; write {"ssd":1}`, text)
	}
	if sorted, _ := json.Marshal(amounts); len(amounts) > 0 {
		*into = string(sorted)
	}
	return nil
}
