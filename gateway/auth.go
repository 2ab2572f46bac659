package gateway

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"

	"yr/gateway/frontend"
	"yr/gateway/httpapi"
	"yr/gateway/scheduler"
	"yr/pkg/peer"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Authenticates requests on each kind of listener. A tenant's token always applies, even where no token is needed and it only
// reduces rights. tenant.go authorizes such tokens.

// The administrators, as the audit log calls them.
const (
	clusterToken = "cluster token"
	localUser    = "local user"
	anonymous    = "anonymous" // with --insecure
)

// withToken guards a TCP port. With trustLocal, the daemon's own user needs no token for services, jobs and actors.
func (g *Gateway) withToken(trustLocal bool, next http.Handler) http.Handler {
	o := g.options
	takeToken := tokenTaker(o.ring())
	denial := yr.E("authorize", yr.Unauthorized,
		"send the cluster's token as `Authorization: Bearer <token>`, or one from `yr token create`; `yr start` shows the cluster's, and on the master it is in %s", o.TokenFile)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		noteTLS(r)
		isAdmin := takeToken(r)
		switch token := takeTenantTokens(w, r).choose(r, isAdmin); {
		case token != "":
			g.serveTenant(w, r, token, next)
		case isAdmin:
			g.serveAdmin(w, r, clusterToken, next)
		case trustLocal && g.admitsWithoutToken(r):
			g.serveAdmin(w, r, localUser, next)
		case o.Insecure:
			g.serveAdmin(w, r, anonymous, next)
		default:
			g.serveAnonymous(w, r, denial, next)
		}
	})
}

// serveAnonymous serves a request without a valid token. It allows only public routes and public functions.
func (g *Gateway) serveAnonymous(w http.ResponseWriter, r *http.Request, denial error, next http.Handler) {
	switch {
	case frontend.IsCall(r):
		keepTenantHeader(r)
		next.ServeHTTP(w, r.WithContext(frontend.Anonymous(r.Context(), denial)))
	case g.ruleOf(r).audience == everybody:
		next.ServeHTTP(w, r.WithContext(scheduler.Stranger(r.Context())))
	default:
		w.Header().Set("WWW-Authenticate", "Bearer")
		httpapi.Fail(w, denial)
	}
}

// withPeer guards the Unix socket, whose users are administrators.
func (g *Gateway) withPeer(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token := takeTenantTokens(w, r).choose(r, false); token != "" {
			g.serveTenant(w, r, token, next)
			return
		}
		uid, _ := r.Context().Value(peerKey{}).(uint32)
		g.serveAdmin(w, r, "uid "+strconv.FormatUint(uint64(uid), 10), next)
	})
}

// withProof guards the connections of remote drivers, which proved a token when they were opened.
func (g *Gateway) withProof(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn := r.Context().Value(connKey{}).(*countedConn).Conn.(provedConn)
		if conn.token != "" {
			g.serveTenant(w, r, conn.token, next)
		} else {
			g.serveAdmin(w, r, conn.who, next)
		}
	})
}

// tokenTaker returns a function that reports whether a request carries the token. That function also removes the token, because
// user code reads the headers.
func tokenTaker(ring tokens.RingSource) func(*http.Request) bool {
	isToken := func(given string) bool { return ring().Accepts(given) }
	return func(r *http.Request) (known bool) {
		if isToken(bearer(r.Header.Get("Authorization"))) {
			r.Header.Del("Authorization")
			known = true
		}
		if isToken(r.Header.Get("X-Auth")) {
			r.Header.Del("X-Auth")
			known = true
		}
		return known
	}
}

// noteTLS sets r.TLS, which net/http does only for connections of its own type.
func noteTLS(r *http.Request) {
	if conn, ok := r.Context().Value(connKey{}).(*countedConn); ok {
		if secured, ok := conn.Conn.(*peer.Secured); ok {
			r.TLS = new(secured.ConnectionState())
		}
	}
}

// forServices reports whether a request is for services or jobs, whose clients cannot use the Unix socket.
func forServices(r *http.Request) bool {
	under := func(prefix string) bool { return strings.HasPrefix(r.URL.Path, prefix) }
	return frontend.IsCall(r) || under("/serverless/") || under("/admin/") || under("/frontend/") || under("/api/") || under("/app/")
}

// fromLocalUser reports whether a request comes from the daemon's user or root on this machine, on their own behalf. A proxy acts for
// its clients, and a browser for the page that it shows.
func fromLocalUser(r *http.Request) bool {
	conn, ok := r.Context().Value(connKey{}).(*countedConn)
	if !ok || !conn.ofOwnUser() {
		return false
	}
	for _, name := range [...]string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via"} {
		if _, present := r.Header[name]; present {
			return false
		}
	}
	// Prevent DNS rebinding: the owner of a domain can point it at this machine.
	host := (&url.URL{Host: r.Host}).Hostname()
	if _, err := netip.ParseAddr(host); err != nil && !isLocalhost(host) {
		return false
	}
	origin, site := r.Header.Get("Origin"), r.Header.Get("Sec-Fetch-Site")
	if origin == "" && site == "" {
		return true
	}
	// The pages of an application may call what is deployed, and no page may deploy.
	_, from, _ := strings.Cut(origin, "://")
	return frontend.IsCall(r) && (site == "none" || site == "same-origin" || from == r.Host)
}

// isLocalhost reports whether a name is reserved for the loopback address (RFC 6761), so that nobody can own it.
func isLocalhost(host string) bool {
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}

func bearer(header string) string {
	scheme, token, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

type peerKey struct{}

// rememberPeer notes the user at the other end of a Unix connection.
func rememberPeer(ctx context.Context, c net.Conn) context.Context {
	if counted, ok := c.(*countedConn); ok && counted.hasUID {
		return context.WithValue(ctx, peerKey{}, counted.uid)
	}
	return ctx
}

// samePeer admits the daemon's user and root. With guests, it admits every user who can open the socket.
func samePeer(guests bool, next http.Handler) http.Handler {
	if guests {
		return next
	}
	own := uint32(os.Geteuid()) //nolint:gosec // a user id
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		uid, ok := r.Context().Value(peerKey{}).(uint32)
		if !ok || (uid != own && uid != 0) {
			httpapi.Fail(w, yr.E("authorize", yr.Unauthorized,
				"this socket serves user %d and root; run the command as that user, or use TCP with the cluster's token", own))
			return
		}
		next.ServeHTTP(w, r)
	})
}
