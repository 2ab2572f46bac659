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

// cookieName includes an application's own port, because browsers share cookies among the ports of a host.
func cookieName(r *http.Request) string {
	if port, ok := strings.CutPrefix(headerValue(r.Header, siteHeader), atPort); ok {
		return affinityCookie + "-" + port
	}
	return affinityCookie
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
	if a.Token == "" {
		_, a.Token = cutQueryToken(r.URL.RawQuery)
	}
	if a.Token != "" {
		return a, nil
	}
	if name, ok := strings.CutPrefix(s.Affinity, yr.AffinityHeader); ok {
		a.Key = r.Header.Get(name)
	} else if usesCookie(s) {
		if cookie, err := r.Cookie(cookieName(r)); err == nil {
			a.Token = cookie.Value
			if !isToken(a.Token) {
				return services.Affinity{}, badCookie.Errorf("the cookie %s is not one that yr has set; it is deleted, so send the request again", cookie.Name)
			}
		}
	}
	return a, nil
}

// setCookie sets the cookie for the application at root, or deletes it if token is empty.
func setCookie(h http.Header, r *http.Request, root, token string) {
	cookie := http.Cookie{Name: cookieName(r), Value: token, Path: root, HttpOnly: true, SameSite: http.SameSiteLaxMode} //nolint:gosec // also over HTTP
	if root == "" {
		cookie.Path = "/"
	}
	if token == "" {
		cookie.MaxAge = -1
	}
	if allowsFrames(r.Header) {
		if _, err := r.Cookie(cookie.Name); err == nil { // a browser would keep an unpartitioned cookie beside the new one
			stale := cookie //nolint:gosec // it only deletes
			stale.Value, stale.MaxAge = "", -1
			h.Add("Set-Cookie", stale.String())
		}
		cookie.SameSite, cookie.Secure, cookie.Partitioned = http.SameSiteNoneMode, true, true
	}
	h.Add("Set-Cookie", cookie.String())
}

// allowsFrames reports whether the cookie can be one that browsers also send in a frame of another site. They accept
// such a cookie only over HTTPS or from the loopback address, and send Sec-Fetch headers only there.
func allowsFrames(h http.Header) bool {
	isFramed := headerValue(h, "Sec-Fetch-Site") == "cross-site" && headerValue(h, "Sec-Fetch-Dest") == "iframe"
	return isFramed || headerValue(h, "X-Forwarded-Proto") == "https"
}

// stripAffinity removes the instance's token from the MCP session ID, restoring the application's own ID.
func stripAffinity(out *http.Request) {
	out.URL.RawQuery, _ = cutQueryToken(out.URL.RawQuery)
	if own, token := cutToken(headerValue(out.Header, mcpHeader)); token != "" {
		out.Header[mcpHeader] = []string{own}
	}
}

// addAffinity gives the client the token of the instance that has responded.
func (c *call) addAffinity(resp *http.Response, r *http.Request, app *services.App, root string) {
	h, s, begins := resp.Header, &c.Function.Service, c.Affinity.Token != app.Token
	if begins && c.Affinity.Token != "" {
		h.Set(affinityHeader, "reassigned")
	}
	if s.Affinity != yr.AffinityNone && mayNameEndpoint(r, h) {
		resp.Body = &endpointStream{ReadCloser: resp.Body, token: app.Token, found: app.BeginSession}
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
