// Package iam serves tokens and the audit log: /yr/v1/tokens, /yr/v1/whoami, /yr/v1/audit, and the same tokens at the paths of
// openYuanrong's IAM server.
package iam

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"yr/gateway/httpapi"
	"yr/pkg/audit"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Handler serves the routes. Its fields are nil in a cluster without masters.
type Handler struct {
	Tokens *tokens.Store
	Audit  *audit.Log
}

// Register adds the routes to mux.
func (h Handler) Register(mux *http.ServeMux) {
	routes := map[string]func(http.Header, *http.Request) (any, error){
		"POST /yr/v1/tokens": h.create, "GET /yr/v1/tokens": h.list, "DELETE /yr/v1/tokens/{id}": h.revoke, "GET /yr/v1/audit": h.audit,
	}
	for _, method := range []string{"GET", "POST"} {
		at := method + " /iam-server/v1/token/"
		routes[at+"require"], routes[at+"auth"], routes[at+"abandon"] = h.require, auth, h.abandon
	}
	for pattern, serve := range routes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "no-store")
			if h.Tokens == nil {
				httpapi.NotOffered(w, "this cluster has no masters, which keep tokens and the audit log; use one that `yr start --master` began")
			} else if v, err := serve(w.Header(), r); err != nil {
				httpapi.Fail(w, err)
			} else {
				httpapi.JSON(w, v)
			}
		})
	}
	mux.HandleFunc("GET /yr/v1/whoami", func(w http.ResponseWriter, r *http.Request) { httpapi.JSON(w, identity(r)) })
}

func identity(r *http.Request) httpapi.Identity {
	t := httpapi.Caller(r.Context())
	id := httpapi.Identity{Tenant: t.Tenant, Role: t.Role, ID: t.ID, Name: t.Name}
	if !t.Expires.IsZero() {
		id.Expires = &t.Expires
	}
	return id
}

func (h Handler) create(_ http.Header, r *http.Request) (any, error) {
	var wanted tokens.Request
	body := json.NewDecoder(r.Body)
	body.DisallowUnknownFields() // a misspelled ttl must not give another lifetime
	if err := body.Decode(&wanted); err != nil {
		return nil, yr.E("create a token", yr.ParamInvalid, `the body is not {"tenant": "shop", "role": "user", "ttl": 3600, "name": "web"}: %v`, err)
	}
	return h.issue(r, wanted)
}

func (h Handler) issue(r *http.Request, wanted tokens.Request) (tokens.Issued, error) {
	issued, err := h.Tokens.Create(r.Context(), wanted)
	if err == nil {
		httpapi.SetAuditSubject(r.Context(), issued.ID+" ("+string(issued.Role)+" of "+string(issued.Tenant)+")")
	}
	return issued, err
}

func (h Handler) list(_ http.Header, r *http.Request) (any, error) {
	all, err := h.Tokens.List(r.Context())
	if err != nil {
		return nil, err
	}
	tenant := yr.Tenant(r.URL.Query().Get("tenant"))
	return httpapi.Cut(r.URL.Query(), slices.DeleteFunc(all, func(t tokens.Token) bool { return tenant != "" && t.Tenant != tenant }))
}

func (h Handler) revoke(_ http.Header, r *http.Request) (any, error) {
	return h.Tokens.Revoke(r.Context(), r.PathValue("id"))
}

func (h Handler) audit(_ http.Header, r *http.Request) (any, error) {
	q := r.URL.Query()
	limit, err := httpapi.Number(q, "limit", 100, 1, httpapi.MaxLimit)
	if err != nil {
		return nil, err
	}
	return h.Audit.Read(r.Context(), yr.Tenant(q.Get("tenant")), q.Get("from"), limit)
}

// The IAM server's routes take their arguments and return their results in headers.

func (h Handler) require(header http.Header, r *http.Request) (any, error) {
	wanted := tokens.Request{Tenant: yr.Tenant(r.Header.Get("X-Tenant-Id")), Role: cmp.Or(tokens.Role(r.Header.Get("X-Role")), tokens.Developer)}
	if text := r.Header.Get("X-Ttl"); text != "" {
		seconds, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return nil, yr.E("create a token", yr.ParamInvalid, "X-TTL is %.40q; give whole seconds, or 0 for a token that never expires", text)
		}
		wanted.TTL = &seconds
	}
	issued, err := h.issue(r, wanted)
	if err == nil {
		header.Set("X-Auth", issued.Text)
	}
	return issued.Token, err
}

// errNoToken is for callers who were admitted without a tenant's token. Without it, a local user would see any text as a valid
// token.
var errNoToken = yr.E("authorize", yr.Unauthorized, "X-Auth does not hold a tenant's token of this cluster")

func auth(h http.Header, r *http.Request) (any, error) {
	id := identity(r)
	if id.Tenant == "" {
		return nil, errNoToken
	}
	h.Set("X-Tenant-Id", string(id.Tenant))
	h.Set("X-Role", string(id.Role))
	return id, nil
}

func (h Handler) abandon(_ http.Header, r *http.Request) (any, error) {
	t := httpapi.Caller(r.Context())
	if t.ID == "" {
		return nil, errNoToken
	}
	return h.Tokens.Revoke(r.Context(), t.ID)
}
