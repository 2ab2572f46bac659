package gateway

import (
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/gateway/openapi"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// A rule is a row of the table in routes.go. Authorization, the audit log, the OpenAPI document and
// docs/http.md all read it.
type rule struct {
	openapi.Route
	pattern  string // as it is registered on the mux
	audience audience
	scope    scope

	changes      bool // it enters the audit log
	revokesToken bool // it may revoke the token that it is made with
	checksKeys   bool // its handler does the authentication
}

// audience is the roles that may use a route. An administrator may use all.
type audience uint8

const (
	admin   audience = iota
	develop          // developer
	view             // viewer, developer
	call             // user, developer
	anyRole
	everybody // also without a token
)

func (a audience) roles() []tokens.Role {
	return [...][]tokens.Role{
		admin: nil, develop: {tokens.Developer}, view: {tokens.Viewer, tokens.Developer}, call: {tokens.User, tokens.Developer},
		anyRole: {tokens.Viewer, tokens.User, tokens.Developer}, everybody: {tokens.Viewer, tokens.User, tokens.Developer},
	}[a]
}

// admit refuses a role that is not in the audience.
func (a audience) admit(role tokens.Role, action string) error {
	roles := a.roles()
	switch {
	case slices.Contains(roles, role):
		return nil
	case len(roles) == 0:
		return httpapi.Forbidden("a tenant's token may not %s; that needs the cluster's token", action)
	}
	return httpapi.Forbidden("the role %s may not %s; that needs a token with the role %s", role, action, roles[0])
}

// row makes a rule for one or more patterns, separated by commas. Methods other than GET count as changes.
func row(patterns string, who audience, s scope, summary string) rule {
	return rule{Route: openapi.Route{Summary: summary}, pattern: patterns, audience: who, scope: s, changes: !strings.HasPrefix(patterns, "GET ")}
}

// query adds query parameters, separated by spaces.
func (r rule) query(names string) rule { r.Query = append(r.Query, strings.Fields(names)...); return r }

// takes sets the request body, as a value of its type or an openapi.Media.
func (r rule) takes(body any) rule { r.Body = body; return r }

// returns sets the response body, as a value of its type or an openapi.Media.
func (r rule) returns(result any) rule { r.Result = result; return r }

// unaudited keeps a route out of the audit log: it calls or reads, whatever its method.
func (r rule) unaudited() rule { r.changes = false; return r }

// audited puts a route into the audit log although its method is GET.
func (r rule) audited() rule { r.changes = true; return r }

// lists says that a route responds with a page of T.
func lists[T any](r rule) rule { return r.query("limit offset").returns(httpapi.Page[T]{}) }

// rules is the table by single patterns.
var rules = sync.OnceValue(func() map[string]*rule {
	all := map[string]*rule{}
	for _, r := range table() {
		for pattern := range strings.SplitSeq(r.pattern, ", ") {
			one := r
			one.pattern, all[pattern] = pattern, &one
		}
	}
	return all
})

// RouteGroup is a section of the table of routes, as the manual shows it.
type RouteGroup struct {
	Title  string
	Routes []RouteRow
}

// RouteRow describes one or more routes that do the same. Its Method and Path are empty.
type RouteRow struct {
	openapi.Route
	Patterns []string // such as "GET /yr/v1/nodes"
}

// RouteGroups returns the table of routes in its order.
func RouteGroups() []RouteGroup {
	var groups []RouteGroup
	for _, s := range sections() {
		group := RouteGroup{Title: s.title}
		for _, r := range s.rules {
			group.Routes = append(group.Routes, RouteRow{r.described(), strings.Split(r.pattern, ", ")})
		}
		groups = append(groups, group)
	}
	return groups
}

// described returns the rule's route, with who may use it and whether it is audited.
func (r rule) described() openapi.Route {
	route := r.Route
	route.Open, route.Audited, route.Scope = r.audience == everybody, r.changes, r.scope.name
	for _, role := range append(r.audience.roles(), tokens.Admin) {
		route.Roles = append(route.Roles, string(role))
	}
	return route
}

// noRoute is the rule of a request that the mux responds with 404 or 405.
var noRoute = &rule{audience: anyRole}

// ruleOf returns the rule of a request that is not a call. A route without a rule is for administrators only.
func (g *Gateway) ruleOf(r *http.Request) *rule {
	if frontend.IsResult(r) {
		return rules()[resultPattern]
	}
	_, pattern := g.mux.Handler(r)
	if pattern == "" {
		return noRoute
	}
	if known := rules()[pattern]; known != nil {
		return known
	}
	return &rule{pattern: pattern, changes: r.Method != http.MethodGet && r.Method != http.MethodHead}
}

// document is the OpenAPI description of the table.
func document(version string) any {
	var routes []openapi.Route
	for _, pattern := range slices.Sorted(maps.Keys(rules())) {
		route := rules()[pattern].described()
		route.Method, route.Path, _ = strings.Cut(strings.TrimSuffix(pattern, "{$}"), " ")
		routes = append(routes, route)
	}
	return openapi.Document(version, routes)
}

// patternsOf lists what is registered on a mux, so that a test can find routes without a rule. net/http
// has no way to ask for that; this reads the mux's tree. If that changes the list is empty, and the test fails.
func patternsOf(mux *http.ServeMux) []string {
	found := map[string]bool{}
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer:
			walk(v.Elem())
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		case reflect.Map:
			for entry := v.MapRange(); entry.Next(); {
				walk(entry.Value())
			}
		case reflect.Struct:
			if text := v.FieldByName("str"); text.Kind() == reflect.String {
				found[text.String()] = true
				return
			}
			for i := range v.NumField() {
				walk(v.Field(i))
			}
		default: // handlers are interfaces, and are not entered
		}
	}
	walk(reflect.ValueOf(mux).Elem().FieldByName("tree"))
	return slices.Sorted(maps.Keys(found))
}

// registerOwn adds the gateway's own routes: OpenAPI, the route list, health and the tenant lookup.
func (g *Gateway) registerOwn(mux *http.ServeMux) {
	described := sync.OnceValue(func() any { return document(g.options.Endpoint.Version) })
	mux.HandleFunc("GET /yr/v1/openapi.json", func(w http.ResponseWriter, _ *http.Request) { httpapi.JSON(w, described()) })
	mux.HandleFunc("GET /yr/v1/debug/routes", func(w http.ResponseWriter, _ *http.Request) { httpapi.JSON(w, patternsOf(mux)) })
	if storage := g.options.Storage; storage != nil {
		mux.HandleFunc("GET /yr/v1/storage", func(w http.ResponseWriter, r *http.Request) { httpapi.JSON(w, storage(r.Context())) })
	}
	if health := g.options.Health; health != nil {
		mux.HandleFunc("GET /yr/v1/health", func(w http.ResponseWriter, _ *http.Request) { httpapi.JSON(w, health()) })
		mux.HandleFunc("GET /yr/v1/health/containers", func(w http.ResponseWriter, r *http.Request) {
			findings := []yr.Finding{}
			if check := g.options.CheckContainers; check != nil {
				findings = check(r.Context())
			}
			httpapi.JSON(w, findings)
		})
	}
	mux.HandleFunc("GET "+tenantLookupPath, func(w http.ResponseWriter, r *http.Request) {
		httpapi.JSON(w, g.lookupTenantLocally(r.URL.Query().Get("kind"), r.URL.Query().Get("id")))
	})
}
