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
func (d *Handler) setClientHeaders(r *http.Request) {
	client, _, _ := net.SplitHostPort(r.RemoteAddr)
	client = cmp.Or(client, "127.0.0.1")
	h := r.Header
	if len(d.TrustedProxies) > 0 && !d.trusts(client) {
		for _, name := range [...]string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
			delete(h, name)
		}
	}
	hops := strings.Join(append(h["X-Forwarded-For"], client), ", ")
	if len(d.TrustedProxies) > 0 {
		for _, hop := range slices.Backward(strings.Split(hops, ",")) {
			address, err := netip.ParseAddr(strings.TrimSpace(hop))
			if err != nil {
				break
			}
			if client = address.WithZone("").String(); !d.trusts(client) {
				break
			}
		}
	}
	h["X-Forwarded-For"], h[clientHeader] = []string{hops}, []string{client}
	if r.TLS != nil {
		h.Set("X-Forwarded-Proto", "https")
	}
}

func (d *Handler) trusts(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && slices.ContainsFunc(d.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(address.Unmap().WithZone("")) })
}
