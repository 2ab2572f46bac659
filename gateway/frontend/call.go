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

// maxTraceID bounds what a caller calls its request, in bytes.
const maxTraceID = 128

// call is a request for users' code, from its headers to its line in the log.
type call struct {
	services.Request
	asked  yr.URN        // its version may be an alias
	caller tracectx.Span // the parent of own
	own    tracectx.Span // also Request.Parent, if it is traced
	span   string        // the traceparent for users' code and the answer
	begun  time.Time
	app    bool
	status int // of a success

	method, path string
}

// first is Header.Get for a name that is spelt as net/http spells it.
func first(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// begin gives a request its id and its place in a trace.
func begin(r *http.Request) *call {
	id := tracectx.NewTraceID()
	c := &call{begun: time.Now(), status: http.StatusOK, method: r.Method, path: r.URL.Path}
	c.ID = id.String()
	c.Trace = cmp.Or(first(r.Header, "X-Trace-Id"), first(r.Header, "X-Request-Id"))
	c.Trace = strings.ToValidUTF8(c.Trace[:min(len(c.Trace), maxTraceID)], "?")
	if c.caller = tracectx.OfCaller(first(r.Header, "Traceparent"), c.Trace); c.caller.IsZero() {
		c.caller.TraceID, c.Trace = id, cmp.Or(c.Trace, c.ID)
	} else if c.Trace == "" {
		c.Trace = c.caller.TraceID.String()
	}
	c.own = c.caller.Child()
	c.span = c.untraced().String()
	return c
}

// untraced is the parent for users' code while tracing is off, which must leave the code's own tracing working. So it is
// the caller's, or else a sampled one: OpenTelemetry's default sampler follows the parent.
func (c *call) untraced() tracectx.Span {
	if c.caller.SpanID.IsValid() {
		return c.caller
	}
	parent := c.own
	parent.Sampled = true
	return parent
}

// trace decides whether a request is recorded, unless its caller has. Users' code is told of a caller's decision either way.
func (d *Door) trace(c *call) {
	switch {
	case d.Tracer == nil:
	case c.caller.SpanID.IsValid():
		c.Parent, c.span = c.own, c.own.String()
	default:
		if c.own.Sampled = d.Tracer.Sample(); c.own.Sampled {
			c.Parent = c.own
		}
		c.span = c.own.String()
	}
}

// identify tells the caller, or users' code, which request this is.
func (c *call) identify(h http.Header) {
	values := []string{c.ID, c.Trace, c.span}
	h["X-Request-Id"], h["X-Trace-Id"], h["Traceparent"] = values[0:1:1], values[1:2:2], values[2:]
}

// parseName reads what invoked has found.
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

func tenantOf(r *http.Request) yr.Tenant {
	return cmp.Or(yr.Tenant(first(r.Header, "X-Tenant-Id")), yr.DefaultTenant)
}

// trustedHeaders choose machines, hold them, show logs or have the node send requests: they need the token.
var trustedHeaders = [...]string{
	"X-Instance-Cpu", "X-Instance-Memory", "X-Instance-Custom-Resource", "X-Instance-Customresource", "X-Instance-Label", "X-Pool-Label",
	"X-Instance-Session", "X-Session-Context", "X-Invoke-Type", "X-Webhook-Url", "X-Log-Type", forwardedHeader,
}

// admit says whether there is such a function for this caller. Without a token nobody learns which there are.
func (d *Door) admit(r *http.Request, c *call) (err error) {
	draft := d.Registry.Get(c.asked.Draft())
	if refusal, anonymous := r.Context().Value(anonymousKey{}).(error); anonymous {
		if draft == nil || !draft.Service.Public {
			return refusal
		}
		for _, name := range trustedHeaders {
			if _, said := r.Header[name]; said {
				return fmt.Errorf("the function is public, but the header %s is not: %w", name, refusal)
			}
		}
	}
	if draft == nil {
		if draft, err = d.Registry.Current(r.Context(), c.asked.Draft()); err != nil {
			return err
		}
	}
	if draft.Kind != yr.KindService {
		return services.BadRequest.Errorf("%s is of the kind %s, and only the kind faas takes requests", draft.URN, draft.Kind)
	}
	return nil
}

// route chooses the version. A session stays with the one that an alias has led it to.
func (d *Door) route(r *http.Request, c *call) (err error) {
	u := c.asked
	if draft := d.Registry.Get(u.Draft()); draft != nil && c.app {
		if c.Affinity, err = readAffinity(r, &draft.Service); err != nil {
			return err
		}
		if alias, ok := draft.Aliases[u.Version]; ok && c.Affinity != (services.Affinity{}) {
			if bound, ok := d.Services.VersionOf(u, functions.Targets(alias), &c.Request); ok {
				u = bound
			}
		}
	}
	if c.Session.ID != "" {
		if draft := d.Registry.Get(u.Draft()); draft != nil {
			if pinned, ok := d.Services.Pinned(u, functions.Targets(draft.Aliases[u.Version]), c.Session.ID); ok {
				u = pinned
			}
		}
	}
	parameters := aliasParameters(first(r.Header, "X-Invoke-Alias"))
	if c.Function, c.URN, err = d.Registry.Route(u, parameters); err != nil {
		d.Registry.Refresh(r.Context(), u)
		c.Function, c.URN, err = d.Registry.Route(u, parameters)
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
		_ = json.Unmarshal(raw, &value) // what is no string stays as it is written
		parameters[key] = value
	}
	return parameters
}

// prepare reads the headers that say where a request runs.
func (d *Door) prepare(r *http.Request, c *call) error {
	h := r.Header
	if text := first(h, "X-Instance-Session"); text != "" {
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
	if err := d.route(r, c); err != nil {
		return err
	}
	if text := first(h, "X-Session-Context"); text != "" && c.Function.Service.Contexts {
		var s struct{ SessionCtx string }
		if json.Unmarshal([]byte(text), &s) != nil || len(s.SessionCtx) > services.MaxID || strings.ContainsRune(s.SessionCtx, 0) {
			return services.BadSession.Errorf(`X-Session-Context is %.100q; write {"sessionCtx":"abc"}, with at most %d bytes`, text, services.MaxID)
		}
		c.Pool.Context = s.SessionCtx
	}
	c.Pool.Label, c.Pool.NodeLabel = first(h, "X-Instance-Label"), first(h, "X-Pool-Label")
	return cmp.Or(
		amount(h, "X-Instance-Cpu", &c.Pool.CPU, functions.MaxCPU),
		amount(h, "X-Instance-Memory", &c.Pool.Memory, maxMemory),
		resources(cmp.Or(first(h, "X-Instance-Custom-Resource"), first(h, "X-Instance-Customresource")), &c.Pool.Resources),
	)
}

const maxMemory = 1 << 30 // MB

func amount(h http.Header, name string, into *float64, most int) error {
	text := first(h, name)
	if text == "" {
		return nil
	}
	n, err := strconv.Atoi(text)
	if *into = float64(n); err != nil || n < 0 || n > most {
		return services.BadRequest.Errorf("%s is %.40q; a whole number up to %d is possible", name, text, most)
	}
	return nil
}

// resources writes equal demands alike.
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
