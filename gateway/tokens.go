package gateway

import (
	"net/http"
	"slices"
	"strings"

	"yr/gateway/frontend"
	"yr/pkg/tokens"
)

// Extracts tenants' tokens from headers, the query, cookies and WebSocket subprotocols. The cluster's token is accepted only in
// headers.

const (
	tokenParameter = "token"
	tokenCookie    = "iam_token"
	protocolHeader = "Sec-Websocket-Protocol"
)

// requestTokens are the tenants' tokens of a request. Each may be empty.
type requestTokens struct{ explicit, cookie string }

// takeTenantTokens removes all tenants' tokens from a request, so that they reach neither user code nor a log. It leaves the
// application's own credentials.
//
// hot: once per request.
func takeTenantTokens(w http.ResponseWriter, r *http.Request) requestTokens {
	var token string
	take := func(text string) bool {
		ours := tokens.Is(text)
		if ours && token == "" {
			token = text
		}
		return ours
	}
	if values := r.Header["X-Auth"]; len(values) > 0 && take(values[0]) {
		delete(r.Header, "X-Auth")
	}
	if values := r.Header["Authorization"]; len(values) > 0 && take(bearer(values[0])) {
		delete(r.Header, "Authorization")
	}
	if strings.Contains(r.URL.RawQuery, tokenParameter+"=") {
		r.URL.RawQuery, _ = without(r.URL.RawQuery, "&", tokenParameter+"=", take)
		r.RequestURI = r.URL.RequestURI()
	}
	if offered := r.Header[protocolHeader]; offered != nil {
		takeFromHeader(r.Header, protocolHeader, ",", "", take)
		if r.Header[protocolHeader] == nil { // a browser closes the socket unless one of its offers is chosen
			w.Header()[protocolHeader] = offered[:1]
		}
	}
	explicit := token
	token = ""
	if r.Header["Cookie"] != nil {
		takeFromHeader(r.Header, "Cookie", ";", tokenCookie+"=", take)
	}
	return requestTokens{explicit, token}
}

// choose returns the tenant's token that applies, or "". The cluster's token takes precedence over a cookie.
func (s requestTokens) choose(r *http.Request, isAdmin bool) string {
	if s.explicit == "" && s.cookie != "" && !isAdmin && cookieApplies(r) {
		return s.cookie
	}
	return s.explicit
}

// cookieApplies reports whether the cookie authenticates a request. A browser sends cookies with every request of a page, and
// applications share their origin with the API. So the cookie is valid only for calls, and from another origin only for following
// a link.
func cookieApplies(r *http.Request) bool {
	if !frontend.IsCall(r) {
		return false
	}
	origin := r.Header.Get("Origin")
	if _, host, _ := strings.Cut(origin, "://"); origin != "" && host != r.Host {
		return false
	}
	site := r.Header.Get("Sec-Fetch-Site")
	return site == "" || site == "none" || site == "same-origin" || r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Mode") == "navigate"
}

func takeFromHeader(h http.Header, name, separator, prefix string, take func(string) bool) {
	switch rest, changed := without(strings.Join(h[name], separator), separator, prefix, take); {
	case !changed:
	case rest == "":
		delete(h, name)
	default:
		h[name] = []string{rest}
	}
}

// without removes the items of a list that have the prefix and whose value is taken.
func without(list, separator, prefix string, take func(string) bool) (rest string, changed bool) {
	items := strings.Split(list, separator)
	kept := slices.DeleteFunc(items, func(item string) bool {
		value, ok := strings.CutPrefix(strings.TrimSpace(item), prefix)
		return ok && take(value)
	})
	return strings.TrimSpace(strings.Join(kept, separator)), len(kept) < len(items)
}
