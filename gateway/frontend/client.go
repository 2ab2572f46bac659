package frontend

// Determines the address of a web application's client, which may be behind trusted proxies.

import (
	"cmp"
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
		for _, name := range [...]string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
			delete(header, name)
		}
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

func (h *Handler) trusts(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && slices.ContainsFunc(h.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(address.Unmap().WithZone("")) })
}
