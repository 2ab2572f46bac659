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
	client, header := peerOf(r), r.Header
	if len(h.TrustedProxies) > 0 && !h.trusts(client) {
		maps.DeleteFunc(header, func(name string, _ []string) bool { return isProxyHeader(name) })
	}
	hops := strings.Join(append(header["X-Forwarded-For"], client), ", ")
	header["X-Forwarded-For"], header[clientHeader] = []string{hops}, []string{h.clientOf(r)}
	if r.TLS != nil {
		header.Set("X-Forwarded-Proto", "https")
	}
}

func peerOf(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return cmp.Or(host, "127.0.0.1")
}

// clientOf returns the last hop of a request that is not a trusted proxy.
func (h *Handler) clientOf(r *http.Request) string {
	client := peerOf(r)
	if len(h.TrustedProxies) == 0 {
		return client
	}
	for _, hop := range slices.Backward(strings.Split(strings.Join(append(r.Header["X-Forwarded-For"], client), ","), ",")) {
		address, err := netip.ParseAddr(strings.TrimSpace(hop))
		if err != nil {
			break
		}
		client = address.WithZone("").String()
		if !h.trusts(client) {
			break
		}
	}
	return client
}

// noteClient finds the client for the access log.
func (h *Handler) noteClient(r *http.Request, c *call) {
	_, forwarded := r.Header[forwardedHeader]
	if !forwarded && !c.app {
		c.client = h.clientOf(r)
		return
	}
	c.client = headerValue(r.Header, clientHeader)
	if !c.app {
		delete(r.Header, clientHeader)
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
