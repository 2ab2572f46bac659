package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/pkg/access"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Authorizes tenants' tokens. The token's role must be in the route's rule, and the rule's scope confines the request to the
// token's tenant.

const (
	tenantHeader = "X-Tenant-Id"
	// maxParameters stays far below the number at which net/url ignores a whole query, and with it the tenant.
	maxParameters = 100
)

// tenantParameters are the query parameters from which handlers read the tenant.
var tenantParameters = [...]string{"tenant", "tenant_id"}

// serveTenant serves a request with a tenant's token. The request is aborted if the token expires or is revoked.
func (g *Gateway) serveTenant(w http.ResponseWriter, r *http.Request, token string, next http.Handler) {
	grant, err := g.options.Tokens.Verify(r.Context(), token)
	if err == nil {
		err = g.options.Tenants.AwaitLoaded(r.Context())
	}
	if err != nil {
		g.serveAnonymous(w, r, err, next)
		return
	}
	g.serveGrant(w, r, grant, next)
}

func (g *Gateway) serveGrant(w http.ResponseWriter, r *http.Request, grant *tokens.Grant, next http.Handler) {
	active, err := g.options.Tenants.Admit(grant.Tenant)
	if err != nil {
		g.serveAnonymous(w, r, err, next)
		return
	}
	if err := g.requests.Take(grant.Tenant); err != nil {
		httpapi.Fail(w, yr.Wrap("request", yr.RateLimited, err))
		return
	}
	defer g.requests.Add(grant.Tenant, -1)
	ctx, cancel := context.WithCancel(httpapi.WithCaller(r.Context(), &grant.Token))
	defer cancel()
	defer context.AfterFunc(grant.Life, cancel)()
	defer context.AfterFunc(active, cancel)()
	r = r.WithContext(ctx)
	if frontend.IsCall(r) {
		g.serveCall(w, r, grant, next)
	} else {
		rule := g.ruleOf(r)
		g.audited(w, r, rule, grant.ID, func(w http.ResponseWriter, r *http.Request) {
			if err := g.authorize(r, rule, grant); err != nil {
				httpapi.Fail(w, err)
				return
			}
			next.ServeHTTP(w, r)
		})
		if rule.revokesToken {
			return
		}
	}
	if grant.Life.Err() != nil || active.Err() != nil {
		panic(http.ErrAbortHandler) // so that the client sees that the response is incomplete
	}
}

// serveCall lets a token call its tenant's functions. Other calls are treated as anonymous, so public functions remain callable.
func (g *Gateway) serveCall(w http.ResponseWriter, r *http.Request, grant *tokens.Grant, next http.Handler) {
	if r.Header.Get(tenantHeader) == "" {
		r.Header.Set(tenantHeader, string(grant.Tenant))
	}
	keepTenantHeader(r)
	denial := call.admit(grant.Role, "call functions")
	if denial == nil {
		denial = g.frontend.Permit(r, &grant.Token)
	}
	if denial != nil {
		r = r.WithContext(frontend.Anonymous(r.Context(), denial))
	} else if frontend.IsAsync(r) {
		w = g.recordResultTenant(w, r, grant.Tenant)
	}
	next.ServeHTTP(w, r)
}

// keepTenantHeader keeps a client from declaring the tenant header hop-by-hop. The owner trusts forwarded calls, and without the
// header would look for the application in the default tenant.
func keepTenantHeader(r *http.Request) {
	if r.Header["Connection"] != nil {
		takeFromHeader(r.Header, "Connection", ",", "", func(name string) bool { return strings.EqualFold(name, tenantHeader) })
	}
}

// authorize rejects a request, or sets the token's tenant in every place where handlers read the tenant.
func (g *Gateway) authorize(r *http.Request, rule *rule, grant *tokens.Grant) error {
	if err := rule.audience.admit(grant.Role, "use "+rule.pattern); err != nil || rule.audience == everybody {
		return err
	}
	if strings.Count(r.URL.RawQuery, "&") >= maxParameters {
		return yr.E("request", yr.ParamInvalid, "the query has more than %d parameters; send fewer", maxParameters)
	}
	request, query := tenantRequest{r, rule.pattern, grant.Tenant}, r.URL.Query()
	for _, named := range slices.Concat(r.Header[tenantHeader], query[tenantParameters[0]], query[tenantParameters[1]]) {
		if err := request.mayName(yr.Tenant(named)); err != nil {
			return err
		}
	}
	r.Header.Set(tenantHeader, string(grant.Tenant))
	for _, name := range tenantParameters {
		query.Set(name, string(grant.Tenant))
	}
	query.Del("local") // it is for other nodes, and some lists skip their filters with it
	r.URL.RawQuery = query.Encode()
	frontend.StripForwarded(r)
	if rule.scope.check == nil {
		return nil
	}
	return rule.scope.check(g, request)
}

// A scope says how a route is confined to one tenant, beyond the header and the query, which authorize sets for every route.
type scope struct {
	name  string
	check func(*Gateway, tenantRequest) error // may be nil
}

var (
	// shared: the route shows nothing that belongs to a tenant.
	shared = scope{name: "shared"}
	// filtered: the handler filters by the tenant in the header, in the query, or from httpapi.CallerTenant.
	filtered = scope{name: "filtered"}
	// byURN: the first wildcard of the path may be a function's URN.
	byURN = scope{"urn", func(_ *Gateway, r tenantRequest) error { return r.ownsFunction(r.wildcard()) }}
	// byID: the first wildcard is the ID or the name of something that runs, or has run.
	byID = scope{"id", (*Gateway).checkID}
	// byJob: the first wildcard is a driver's job.
	byJob = scope{"job", func(g *Gateway, r tenantRequest) error { return g.checkWork(r, "job", r.wildcard()) }}
	// byRequest: the path ends with the ID of an asynchronous call.
	byRequest = scope{"request", (*Gateway).checkResult}
)

// byBody is the scope of a route whose JSON body names a tenant, or something that has one.
func byBody[T any](check func(*Gateway, tenantRequest, T) error) scope {
	return scope{"body", func(g *Gateway, r tenantRequest) error {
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

// tenantRequest is a request of a tenant's token.
type tenantRequest struct {
	*http.Request
	pattern string
	tenant  yr.Tenant
}

// wildcard returns the value of the pattern's first wildcard. The mux has not seen the request yet, so PathValue is empty.
func (r tenantRequest) wildcard() string {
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

func (r tenantRequest) caller() access.Caller { return access.Caller{Tenant: r.tenant, IsToken: true} }

func (r tenantRequest) mayName(named yr.Tenant) error {
	return httpapi.AsForbidden(r.caller().MayName(named))
}

// ownsFunction rejects the name of another tenant's function. A plain name belongs to the token's tenant.
func (r tenantRequest) ownsFunction(name string) error {
	u, err := yr.ParseURN(name)
	if err != nil {
		tenant, _, isPath := strings.Cut(name, "/") // TENANT/SERVICE/FUNCTION
		if !isPath {
			return nil
		}
		u = yr.URN{Tenant: yr.Tenant(tenant)}
	}
	return httpapi.AsForbidden(r.caller().MayManage(u))
}
