package test

import (
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/tokens"
	"yr/test/harness"
)

// described asks a node, and checks every answer against the OpenAPI document that the node serves.
type described struct {
	*harness.Frontend
	t          *testing.T
	operations map[string]*openapi3.Operation // by "METHOD /path"
}

func describe(t *testing.T, c *harness.Cluster) described {
	d := described{c.Frontend(), t, map[string]*openapi3.Operation{}}
	doc, err := openapi3.NewLoader().LoadFromData([]byte(d.Frontend.Ask("GET /yr/v1/openapi.json", nil).OK()))
	require.NoError(t, err)
	require.NoError(t, doc.Validate(t.Context()))
	for _, schema := range doc.Components.Schemas {
		schema.Value.AdditionalProperties.Has = new(false) // so that a field which the document lacks is found too
	}
	for path, item := range doc.Paths.Map() {
		for method, op := range item.Operations() {
			d.operations[method+" "+path] = op
		}
	}
	return d
}

// operation finds the most specific one that a request matches.
func (d described) operation(request string) (found *openapi3.Operation) {
	request, _, _ = strings.Cut(request, "?")
	fewest := len(request)
	for pattern, op := range d.operations {
		matches := slices.EqualFunc(strings.Split(pattern, "/"), strings.Split(request, "/"), func(want, got string) bool {
			return want == got || got != "" && strings.HasPrefix(want, "{")
		})
		if n := strings.Count(pattern, "{"); matches && n < fewest {
			found, fewest = op, n
		}
	}
	return found
}

func (d described) Ask(request string, body any, headers ...string) harness.Answer {
	d.t.Helper()
	a, op := d.Frontend.Ask(request, body, headers...), d.operation(request)
	require.NotNil(d.t, op, "%s is not described", request)
	require.NotZero(d.t, a.Status, "%s: %s", request, a.Body)
	response := op.Responses.Status(a.Status)
	if response == nil {
		response = op.Responses.Default()
	}
	kind, _, _ := strings.Cut(a.Header.Get("Content-Type"), ";")
	media := response.Value.Content[kind]
	if assert.True(d.t, media != nil || a.Body == "", "%s answers %d with %q", request, a.Status, kind) && kind == "application/json" {
		var value any
		require.NoError(d.t, json.Unmarshal([]byte(a.Body), &value), request)
		assert.NoError(d.t, media.Schema.Value.VisitJSON(value), "%s answers %d: %.500s", request, a.Status, a.Body)
	}
	return a
}

// What roles may do is written here a second time, so that a mistake in the table of routes shows.
var (
	openRoutes  = regexp.MustCompile(`^GET /health$|/pools/join|^GET .*(healthy|componentshealth|/health/(live|read)|/yr/v1/endpoint|/openapi.json|/masterinfo|/capabilities)`)
	adminRoutes = regexp.MustCompile(`/yr/v1/(applications/\{name\}/restore|changed|credentials|tokens|tenants/|nodes/|masters|backup|leave|remainders|memory|storage|pools|edition$|images|values|instances/move|health|counters|load|config|debug|written|degraded|whose|overview|owners|logfiles|actors/(import|port|schema)|tasks/(batches|news|pulse|releases))|` +
		`^(PUT|DELETE) /yr/v1/triggers/\{name\}$|` +
		`/token/require|/metrics|scheduling_queue|localschedulingstatus|evictagent|queryinstances|named-ins|debug-instances|rgroup|/api/(v1/(instances|prometheus)|cluster_status|logs|serve)`)
	userRoutes = regexp.MustCompile(`/invocations|async-results|/sessions/|/subscribe|/whoami|/dashboard|/token/(auth|abandon)|^POST /actors|` +
		`^POST /yr/v1/tasks($|/wait|/send-or-start|/\{id\}/(cancel|events))|^GET /yr/v1/tasks/(\{id\}(/items|/stream|/reply)?|functions)$`)
	viewerRoutes = regexp.MustCompile(`^GET |/dashboard|/token/(auth|abandon)|/global-scheduler/resources`)
	notViewers   = regexp.MustCompile(`/yr/v1/(audit|session|triggers/.*/dead-letters|tasks/(values|\{id\}/(items|stream|reply)))|/api/packages/|async-results|/subscribe|/direct/|/terminal/|/commands/watch`)
)

func mayUse(role tokens.Role, route string) bool {
	switch {
	case role == tokens.Admin, openRoutes.MatchString(route):
		return true
	case route == "GET /yr/v1/pools/offers": // programs size themselves by it
		return role == tokens.Viewer || role == tokens.Developer
	case role == "", adminRoutes.MatchString(route):
		return false
	case role == tokens.User:
		return userRoutes.MatchString(route)
	case role == tokens.Viewer:
		return viewerRoutes.MatchString(route) && !notViewers.MatchString(route)
	}
	return true
}

func TestEveryRouteWithEveryRole(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", "values.frontend.enable_function_token_auth=true")
	d := describe(t, c)
	var registered []string
	require.NoError(t, json.Unmarshal([]byte(d.Ask("GET /yr/v1/debug/routes", nil, d.Token()).OK()), &registered))
	require.Contains(t, registered, "POST /actors/{system}/{name}/{action}")
	for i, pattern := range registered {
		registered[i] = strings.NewReplacer("{$}", "", "...}", "}").Replace(pattern)
		assert.Contains(t, d.operations, registered[i], "%s has no rule; add a row to gateway/routes.go", pattern)
	}
	inFront := regexp.MustCompile(`/invocations|async-results|^GET /yr/v1/session$`)
	endless := []string{"POST /yr/v1/leave", "POST /yr/v1/actors/port", "POST /yr/v1/output/{job}"} // for an administrator
	headers := map[tokens.Role]string{"": "X-Nothing: 1", tokens.Admin: d.Token()}
	wildcard, otherTenant := regexp.MustCompile(`\{\w+\}`), harness.As(c.Issue("bank", tokens.Developer, 0))
	for _, route := range slices.Sorted(maps.Keys(d.operations)) {
		assert.True(t, slices.Contains(registered, route) || inFront.MatchString(route), "%s has a rule, and is not registered", route)
		request := wildcard.ReplaceAllString(strings.NewReplacer("{urn}", "sn:cn:yrk:shop:function:0@a@b:latest", "{tenant}", "shop").Replace(route), "x")
		for _, role := range []tokens.Role{"", tokens.Viewer, tokens.User, tokens.Developer, tokens.Admin} {
			allowed := mayUse(role, route)
			if role != "" {
				assert.Equal(t, allowed, slices.Contains(d.operations[route].Extensions["x-yr-roles"].([]any), any(string(role))), "the document about %s and %s", route, role)
			}
			if role == tokens.Admin && slices.Contains(endless, route) || route == "GET /yr/v1/session" { // TestTenants opens sessions
				continue
			}
			if headers[role] == "" {
				headers[role] = harness.As(c.Issue("shop", role, 0))
			}
			a := d.Ask(request, nil, headers[role])
			aboutToken := strings.Contains(route, "/token/a")
			switch {
			case !allowed && role == "", role == tokens.Admin && aboutToken:
				assert.Equal(t, http.StatusUnauthorized, a.Status, "%s as %q: %s", route, role, a.Body)
			case !allowed:
				assert.Equal(t, http.StatusForbidden, a.Status, "%s as %s: %s", route, role, a.Body)
			default:
				assert.NotContains(t, []int{http.StatusUnauthorized, http.StatusForbidden}, a.Status, "%s as %s: %s", route, role, a.Body)
			}
			if allowed && role == tokens.Developer && !openRoutes.MatchString(route) {
				assert.Equal(t, http.StatusForbidden, d.Ask(request, nil, otherTenant, "X-Tenant-Id: shop").Status, "%s for another tenant", route)
			}
			if strings.HasSuffix(route, "/abandon") && role != "" && role != tokens.Admin {
				delete(headers, role)
			}
		}
	}
	d.Frontend.Ask("GET /multinode/projects", nil, headers[tokens.Developer]).Fails(http.StatusForbidden, 0, "")
}
