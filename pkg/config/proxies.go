package config

import (
	"net/netip"

	"yr/pkg/yr"
)

// trustedProxies reads addresses and networks.
func (r *reader) trustedProxies() (networks []netip.Prefix) {
	for _, text := range r.texts("values", "frontend", "trusted_proxies") {
		network, err := netip.ParsePrefix(text)
		if address, notAnAddress := netip.ParseAddr(text); notAnAddress == nil {
			network, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			r.fail(yr.E("values.frontend.trusted_proxies", yr.ParamInvalid, "%.80q is no address or network; write 10.0.0.7 or 10.0.0.0/8", text))
		}
		networks = append(networks, network)
	}
	return networks
}
