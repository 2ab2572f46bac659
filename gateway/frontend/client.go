package frontend

// Who the visitor of a web application is, and which proxies are believed about that.

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// clientHeader tells the node with the queue the visitor's address.
const clientHeader = "X-Yr-Client"

// noteClient says in the usual headers who asks, and how. Without TrustedProxies the visitor is whatever has connected.
func (d *Door) noteClient(r *http.Request) {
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

func (d *Door) trusts(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && slices.ContainsFunc(d.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(address.Unmap().WithZone("")) })
}
