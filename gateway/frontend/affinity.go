package frontend

// How clients carry their session affinity: in a cookie, in a header of their own, or in MCP's session ID.

import (
	"net/http"
	"strings"

	"yr/pkg/yr"
	"yr/workloads/services"
)

const (
	affinityCookie = "yr-affinity"
	// affinityHeader tells a client that the instance of its session has ended.
	affinityHeader = "X-Yr-Affinity"
	// The application sets the session ID in mcpHeader. The frontend appends mcpMark and the instance's token, so that no node
	// has to store the mapping.
	mcpHeader = "Mcp-Session-Id"
	mcpMark   = ".yr"
)

func usesCookie(s *yr.Service) bool {
	return s.Affinity == yr.AffinityCookie || s.Affinity == "" && s.Sticky
}

func isToken(text string) bool {
	return len(text) == services.TokenLength && strings.Trim(text, "0123456789abcdef") == ""
}

// cutToken splits a session ID of MCP.
func cutToken(id string) (own, token string) {
	if at := strings.LastIndex(id, mcpMark); at >= 0 && isToken(id[at+len(mcpMark):]) {
		return id[:at], id[at+len(mcpMark):]
	}
	return id, ""
}

// readAffinity finds the affinity of a request for a web application.
func readAffinity(r *http.Request, s *yr.Service) (a services.Affinity, _ error) {
	_, a.Token = cutToken(headerValue(r.Header, mcpHeader))
	if a.Token != "" {
		return a, nil
	}
	if name, ok := strings.CutPrefix(s.Affinity, yr.AffinityHeader); ok {
		a.Key = r.Header.Get(name)
	} else if usesCookie(s) {
		if cookie, err := r.Cookie(affinityCookie); err == nil {
			a.Token = cookie.Value
			if !isToken(a.Token) {
				return services.Affinity{}, badCookie.Errorf("the cookie %s is not one that yr has set; it is deleted, so send the request again", affinityCookie)
			}
		}
	}
	return a, nil
}

// setCookie sets the cookie for the application at root, or deletes it if token is empty.
func setCookie(h http.Header, r *http.Request, root, token string) {
	cookie := http.Cookie{Name: affinityCookie, Value: token, Path: root, HttpOnly: true, SameSite: http.SameSiteLaxMode} //nolint:gosec // also over HTTP
	cookie.Secure = headerValue(r.Header, "X-Forwarded-Proto") == "https"
	if root == "" {
		cookie.Path = "/"
	}
	if token == "" {
		cookie.MaxAge = -1
	}
	h.Add("Set-Cookie", cookie.String())
}

// stripAffinity removes the instance's token from the MCP session ID, restoring the application's own ID.
func stripAffinity(out http.Header) {
	if own, token := cutToken(headerValue(out, mcpHeader)); token != "" {
		out[mcpHeader] = []string{own}
	}
}

// addAffinity gives the client the token of the instance that has responded.
func (c *call) addAffinity(h http.Header, r *http.Request, app *services.App, root string) {
	s, begins := &c.Function.Service, c.Affinity.Token != app.Token
	if begins && c.Affinity.Token != "" {
		h.Set(affinityHeader, "reassigned")
	}
	id := headerValue(h, mcpHeader)
	switch {
	case id != "" && s.Affinity != yr.AffinityNone:
		h[mcpHeader] = []string{id + mcpMark + app.Token}
	case begins && usesCookie(s):
		setCookie(h, r, root, app.Token)
	default:
		return
	}
	if begins {
		app.BeginSession()
	}
}
