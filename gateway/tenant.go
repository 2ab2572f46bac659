package gateway

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"yr/gateway/answer"
	"yr/gateway/caller"
	"yr/gateway/frontend"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// What a tenant's token may do: its role must be in the route's rule, and the rule's scope confines it to its tenant.

const (
	tenantHeader = "X-Tenant-Id"
	// maxParameters stays far below the number at which net/url ignores a whole query, and with it the tenant.
	maxParameters = 100
)

// tenantParameters are the names that front doors have for the tenant in a query.
var tenantParameters = [...]string{"tenant", "tenant_id"}

// serveTenant serves a request that shows a tenant's token. The request ends when the token does.
func (g *Gateway) serveTenant(w http.ResponseWriter, r *http.Request, token string, next http.Handler) {
	grant, err := g.options.Tokens.Verify(r.Context(), token)
	if err != nil {
		g.serveStranger(w, r, err, next)
		return
	}
	ctx, cancel := context.WithCancel(caller.With(r.Context(), &grant.Token))
	defer cancel()
	defer context.AfterFunc(grant.Life, cancel)()
	r = r.WithContext(ctx)
	if frontend.IsCall(r) {
		g.serveCall(w, r, grant, next)
	} else {
		rule := g.ruleOf(r)
		g.audited(w, r, rule, grant.ID, func(w http.ResponseWriter, r *http.Request) {
			if err := g.authorize(r, rule, grant); err != nil {
				answer.Fail(w, err)
				return
			}
			next.ServeHTTP(w, r)
		})
		if rule.endsToken {
			return
		}
	}
	if grant.Life.Err() != nil {
		panic(http.ErrAbortHandler) // so that the client does not take what it has for the whole answer
	}
}

// serveCall lets a token call its tenant's functions. For all others it counts as none, so public ones stay open.
func (g *Gateway) serveCall(w http.ResponseWriter, r *http.Request, grant *tokens.Grant, next http.Handler) {
	if r.Header.Get(tenantHeader) == "" {
		r.Header.Set(tenantHeader, string(grant.Tenant))
	}
	keepTenantHeader(r)
	refusal := call.admit(grant.Role, "call functions")
	if refusal == nil {
		refusal = g.frontend.Permit(r, &grant.Token)
	}
	if refusal != nil {
		r = r.WithContext(frontend.Anonymous(r.Context(), refusal))
	} else if frontend.IsAsync(r) {
		w = g.rememberResult(w, r, grant.Tenant)
	}
	next.ServeHTTP(w, r)
}

// keepTenantHeader keeps a client from declaring the header hop-by-hop. The node that a call is
// passed on to trusts this one, and would look for the application in the default tenant.
func keepTenantHeader(r *http.Request) {
	if r.Header["Connection"] != nil {
		takeFromHeader(r.Header, "Connection", ",", "", func(name string) bool { return strings.EqualFold(name, tenantHeader) })
	}
}

// authorize refuses a request, or changes it so that it names the token's tenant wherever a front door looks for one.
func (g *Gateway) authorize(r *http.Request, rule *rule, grant *tokens.Grant) error {
	if err := rule.who.admit(grant.Role, "use "+rule.pattern); err != nil || rule.who == everybody {
		return err
	}
	if strings.Count(r.URL.RawQuery, "&") >= maxParameters {
		return yr.E("request", yr.ParamInvalid, "the query has more than %d parameters; send fewer", maxParameters)
	}
	query := r.URL.Query()
	for _, named := range slices.Concat(r.Header[tenantHeader], query[tenantParameters[0]], query[tenantParameters[1]]) {
		if err := sameTenant(grant.Tenant, yr.Tenant(named)); err != nil {
			return err
		}
	}
	r.Header.Set(tenantHeader, string(grant.Tenant))
	for _, name := range tenantParameters {
		query.Set(name, string(grant.Tenant))
	}
	query.Del("local") // it is for other nodes, and some lists skip their filters with it
	r.URL.RawQuery = query.Encode()
	frontend.Unforward(r)
	if rule.scope.check == nil {
		return nil
	}
	return rule.scope.check(g, scoped{r, rule.pattern, grant.Tenant})
}

func sameTenant(own, named yr.Tenant) error {
	if named == "" || named == own {
		return nil
	}
	return answer.Forbidden("the token is for tenant %s, and the request names tenant %.140q; leave the tenant out, or use a token of that tenant", own, named)
}

// A scope says how a route is confined to one tenant, beyond the header and the query, which authorize sets for every route.
type scope struct {
	name  string
	check func(*Gateway, scoped) error // may be nil
}

var (
	// shared: the route shows nothing that belongs to a tenant.
	shared = scope{name: "shared"}
	// filtered: the handler keeps to the tenant in the header, in the query, or from package caller.
	filtered = scope{name: "filtered"}
	// byURN: the first wildcard of the path may be a function's URN.
	byURN = scope{"urn", func(_ *Gateway, r scoped) error { return r.ownsFunction(r.wildcard()) }}
	// byID: the first wildcard is the ID or the name of something that runs, or has run.
	byID = scope{"id", (*Gateway).checkID}
	// byJob: the first wildcard is a driver's job.
	byJob = scope{"job", func(g *Gateway, r scoped) error { return g.checkOwner(r, "job", r.wildcard()) }}
	// byRequest: the path ends with the ID of an asynchronous call.
	byRequest = scope{"request", (*Gateway).checkResult}
)

// byBody is the scope of a route whose JSON body names a tenant, or something that has one.
func byBody[T any](check func(*Gateway, scoped, T) error) scope {
	return scope{"body", func(g *Gateway, r scoped) error {
		text, err := io.ReadAll(r.Body) // withBodyLimit bounds it
		if err != nil {
			return err
		}
		r.Body = io.NopCloser(bytes.NewReader(text))
		var body T
		if err := json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &body); err != nil {
			return yr.E("request", yr.ParamInvalid, "the body is not the JSON that %s takes: %v", r.pattern, err)
		}
		return check(g, r, body)
	}}
}

// scoped is a request of a tenant's token.
type scoped struct {
	*http.Request
	pattern string
	tenant  yr.Tenant
}

// wildcard returns the value of the pattern's first wildcard. The mux has not seen the request yet, so PathValue is empty.
func (r scoped) wildcard() string {
	before, _, _ := strings.Cut(r.pattern, "{")
	segments, at := strings.Split(r.URL.EscapedPath(), "/"), strings.Count(before, "/")
	if at >= len(segments) {
		return ""
	}
	value, err := url.PathUnescape(segments[at])
	if err != nil {
		return segments[at]
	}
	return value
}

// ownsFunction accepts a plain name, which means the token's tenant.
func (r scoped) ownsFunction(name string) error {
	if u, err := yr.ParseURN(name); err == nil {
		return sameTenant(r.tenant, cmp.Or(u.Tenant, yr.DefaultTenant))
	}
	if strings.Contains(name, "/") { // TENANT/SERVICE/FUNCTION
		return sameTenant(r.tenant, cmp.Or(yr.Tenant(name[:strings.Index(name, "/")]), yr.DefaultTenant))
	}
	return nil
}
