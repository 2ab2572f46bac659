package frontend

import (
	"net/http"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Helps the gateway authorize calls that are made with a tenant's token.

// IsResult reports whether a request fetches the result of an asynchronous call.
func IsResult(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, ResultsPath) && !IsCall(r)
}

// IsAsync reports whether a request starts an asynchronous call.
func IsAsync(r *http.Request) bool {
	_, ok := invokedName(r)
	return ok && strings.EqualFold(headerValue(r.Header, "X-Invoke-Type"), "async")
}

// StripForwarded removes the header that only nodes may send.
func StripForwarded(r *http.Request) { delete(r.Header, forwardedHeader) }

// Permit refuses a call of another tenant's function. The role has been checked.
func (h *Handler) Permit(r *http.Request, t *tokens.Token) error {
	if h.Services == nil {
		return nil // Wrap responds that this node runs no functions
	}
	StripForwarded(r)
	var u yr.URN
	if name, ok := invokedName(r); !ok {
		u, _ = h.findApp(r)
	} else if named := httpapi.HeaderTenant(r); named != t.Tenant {
		return httpapi.WrongTenant(t.Tenant, "the tenant in X-Tenant-Id", string(named))
	} else {
		u, _ = parseName(name) // a malformed name has no tenant, and is rejected before admission
	}
	switch {
	case u.Tenant != t.Tenant:
		return httpapi.WrongTenant(t.Tenant, "the function of tenant", string(u.Tenant))
	case t.Role != tokens.Developer && headerValue(r.Header, "X-Webhook-Url") != "":
		return httpapi.Forbidden("X-Webhook-Url makes the node send a request, so it needs the role developer; fetch the result instead")
	}
	return nil
}

// LongestTimeout is the longest timeout among the versions of the function that a request calls.
func (h *Handler) LongestTimeout(r *http.Request) (longest time.Duration, known bool) {
	name, _ := invokedName(r)
	u, err := parseName(name)
	if err != nil || h.Services == nil {
		return 0, false
	}
	draft := h.Registry.Get(u.Draft())
	if draft == nil {
		return 0, false
	}
	seconds := draft.Service.Timeout
	for _, u.Version = range draft.Versions {
		if f := h.Registry.Get(u); f != nil {
			seconds = max(seconds, f.Service.Timeout)
		}
	}
	return time.Duration(seconds) * time.Second, true
}
