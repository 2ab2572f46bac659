package gateway

import (
	"net/http"
	"slices"
	"strings"

	"yr/gateway/frontend"
	"yr/pkg/tokens"
)

// Where a request may carry a tenant's token. The cluster's token is accepted only in headers.

const (
	tokenParameter = "token"
	tokenCookie    = "iam_token"
	protocolHeader = "Sec-Websocket-Protocol"
)

// shownTokens are the tenants' tokens of a request. Each may be empty.
type shownTokens struct{ explicit, cookie string }

// takeTenantTokens removes such tokens from every place, so that they reach neither
// users' code nor a log, and leaves the application's own credentials as they are.
//
// hot: once per request.
func takeTenantTokens(w http.ResponseWriter, r *http.Request) shownTokens {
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
	if token = ""; r.Header["Cookie"] != nil {
		takeFromHeader(r.Header, "Cookie", ";", tokenCookie+"=", take)
	}
	return shownTokens{explicit, token}
}

// choose returns the token that a request is made with, or "". The cluster's token goes before a cookie.
func (s shownTokens) choose(r *http.Request, isAdmin bool) string {
	if s.explicit == "" && s.cookie != "" && !isAdmin && cookieCounts(r) {
		return s.cookie
	}
	return s.explicit
}

// cookieCounts: a browser sends the cookie with whatever a page asks, and applications share their origin with the API.
// So the cookie only calls functions and applications, and not from another origin, except by a link.
func cookieCounts(r *http.Request) bool {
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
