package gateway

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"

	"yr/gateway/answer"
	"yr/gateway/frontend"
	"yr/gateway/scheduler"
	"yr/pkg/peer"
	"yr/pkg/yr"
)

// Who asks, on each kind of listener. A tenant's token counts wherever it is shown, also where none is needed: it only
// takes rights away there. tenant.go says what such a token may do.

// The administrators, as the audit log calls them.
const (
	clusterToken = "cluster token"
	localUser    = "local user"
	anonymous    = "anonymous" // with --insecure
)

// withToken guards a TCP port. With trustLocal, the daemon's own user needs no token for services, jobs and actors.
func (g *Gateway) withToken(trustLocal bool, next http.Handler) http.Handler {
	o := g.options
	takeToken := tokenTaker(o.Token)
	refusal := yr.E("authorize", yr.Unauthorized,
		"send the cluster's token as `Authorization: Bearer <token>`, or one from `yr token create`; `yr start` shows the cluster's, and on the master it is in %s", o.TokenFile)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		noteTLS(r)
		isAdmin := takeToken(r)
		switch token := takeTenantTokens(w, r).choose(r, isAdmin); {
		case token != "":
			g.serveTenant(w, r, token, next)
		case isAdmin:
			g.serveAdmin(w, r, clusterToken, next)
		case trustLocal && (forServices(r) || forActors(r)) && ofOwnUser(r):
			g.serveAdmin(w, r, localUser, next)
		case o.Insecure:
			g.serveAdmin(w, r, anonymous, next)
		default:
			g.serveStranger(w, r, refusal, next)
		}
	})
}

// serveStranger serves a request without a valid token: what everybody may know, and public functions.
func (g *Gateway) serveStranger(w http.ResponseWriter, r *http.Request, refusal error, next http.Handler) {
	switch {
	case frontend.IsCall(r):
		keepTenantHeader(r)
		next.ServeHTTP(w, r.WithContext(frontend.Anonymous(r.Context(), refusal)))
	case g.ruleOf(r).who == everybody:
		next.ServeHTTP(w, r.WithContext(scheduler.Stranger(r.Context())))
	default:
		w.Header().Set("WWW-Authenticate", "Bearer")
		answer.Fail(w, refusal)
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

// tokenTaker returns what tells whether a request carries the token. It takes the token out: users' code reads the other headers.
func tokenTaker(token string) func(*http.Request) bool {
	want := sha256.Sum256([]byte(token))
	isToken := func(said string) bool {
		if said == "" {
			return false
		}
		got := sha256.Sum256([]byte(said)) // digests have one length, so that comparing them takes one time
		return subtle.ConstantTimeCompare(got[:], want[:]) == 1
	}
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

// forServices are the routes of services and jobs, whose clients have no Unix socket to go to.
func forServices(r *http.Request) bool {
	under := func(prefix string) bool { return strings.HasPrefix(r.URL.Path, prefix) }
	return frontend.IsCall(r) || under("/serverless/") || under("/admin/") || under("/frontend/") || under("/api/") || under("/app/")
}

// ofOwnUser reports whether the daemon's user or root asks, on this machine and in their
// own name: a proxy asks for others, and a browser for whichever page it shows.
func ofOwnUser(r *http.Request) bool {
	conn, ok := r.Context().Value(connKey{}).(*countedConn)
	if !ok || !conn.ofOwnUser() {
		return false
	}
	for _, name := range [...]string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via"} {
		if _, said := r.Header[name]; said {
			return false
		}
	}
	// Whoever has a domain can make its name lead to this machine.
	host := (&url.URL{Host: r.Host}).Hostname()
	if _, err := netip.ParseAddr(host); err != nil && host != "localhost" {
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

// samePeer lets the daemon's own user and root pass; with guests, whoever could connect.
func samePeer(guests bool, next http.Handler) http.Handler {
	if guests {
		return next
	}
	own := uint32(os.Geteuid()) //nolint:gosec // a user id
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		uid, ok := r.Context().Value(peerKey{}).(uint32)
		if !ok || (uid != own && uid != 0) {
			answer.Fail(w, yr.E("authorize", yr.Unauthorized,
				"this socket serves user %d and root; run the command as that user, or use TCP with the cluster's token", own))
			return
		}
		next.ServeHTTP(w, r)
	})
}
