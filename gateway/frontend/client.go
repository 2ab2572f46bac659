package frontend

// Determines the address of a web application's client, which may be behind trusted proxies.

import (
	"cmp"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// clientHeader carries the client's address to the node that owns the queue.
const clientHeader = "X-Yr-Client"

// setClientHeaders sets clientHeader and the X-Forwarded headers. Without TrustedProxies, the client is the connection's peer.
func (h *Handler) setClientHeaders(r *http.Request) {
	client, _, _ := net.SplitHostPort(r.RemoteAddr)
	client = cmp.Or(client, "127.0.0.1")
	header := r.Header
	if len(h.TrustedProxies) > 0 && !h.trusts(client) {
		maps.DeleteFunc(header, func(name string, _ []string) bool { return isProxyHeader(name) })
	}
	hops := strings.Join(append(header["X-Forwarded-For"], client), ", ")
	if len(h.TrustedProxies) > 0 {
		for _, hop := range slices.Backward(strings.Split(hops, ",")) {
			address, err := netip.ParseAddr(strings.TrimSpace(hop))
			if err != nil {
				break
			}
			client = address.WithZone("").String()
			if !h.trusts(client) {
				break
			}
		}
	}
	header["X-Forwarded-For"], header[clientHeader] = []string{hops}, []string{client}
	if r.TLS != nil {
		header.Set("X-Forwarded-Proto", "https")
	}
}

// isProxyHeader reports whether only a trusted proxy may send a header. CGI and WSGI read an underscore as a hyphen.
func isProxyHeader(name string) bool {
	name = http.CanonicalHeaderKey(strings.ReplaceAll(name, "_", "-"))
	return name == "Forwarded" || strings.HasPrefix(name, "X-Forwarded-")
}

func (h *Handler) trusts(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && slices.ContainsFunc(h.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(address.Unmap().WithZone("")) })
}
