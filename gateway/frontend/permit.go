package frontend

import (
	"net/http"
	"strings"
	"time"

	"yr/gateway/answer"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// What the gateway has to know about a call that is made with a tenant's token.

// ResultsPath is followed by the ID of an asynchronous call.
const ResultsPath = resultsPath

// IsResult reports whether InFront answers a request with the result of an asynchronous call.
func IsResult(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, resultsPath) && !IsCall(r)
}

// IsAsync reports whether a call asks to be answered with its ID.
func IsAsync(r *http.Request) bool {
	_, ok := invoked(r)
	return ok && strings.EqualFold(first(r.Header, "X-Invoke-Type"), "async")
}

// Unforward removes the header that only nodes may send.
func Unforward(r *http.Request) { delete(r.Header, forwardedHeader) }

// Permit refuses a call of another tenant's function. The role has been checked.
func (d *Door) Permit(r *http.Request, t *tokens.Token) error {
	if d.Services == nil {
		return nil // InFront says that there are none
	}
	Unforward(r)
	var u yr.URN
	if name, ok := invoked(r); !ok {
		u, _ = d.findApp(r)
	} else if named := tenantOf(r); named != t.Tenant {
		return answer.NotOwn(t.Tenant, "the tenant in X-Tenant-Id", string(named))
	} else {
		u, _ = parseName(name) // a bad name has no tenant, and is answered for before it is admitted
	}
	switch {
	case u.Tenant != t.Tenant:
		return answer.NotOwn(t.Tenant, "the function of tenant", string(u.Tenant))
	case t.Role != tokens.Developer && first(r.Header, "X-Webhook-Url") != "":
		return answer.Forbidden("X-Webhook-Url makes the node send a request, so it needs the role developer; fetch the result instead")
	}
	return nil
}

// LongestTimeout is the longest timeout among the versions of the function that a request calls.
func (d *Door) LongestTimeout(r *http.Request) (longest time.Duration, known bool) {
	name, _ := invoked(r)
	u, err := parseName(name)
	if err != nil || d.Services == nil {
		return 0, false
	}
	draft := d.Registry.Get(u.Draft())
	if draft == nil {
		return 0, false
	}
	seconds := draft.Service.Timeout
	for _, u.Version = range draft.Versions {
		if f := d.Registry.Get(u); f != nil {
			seconds = max(seconds, f.Service.Timeout)
		}
	}
	return time.Duration(seconds) * time.Second, true
}
