package container

// The addresses and name resolution of a container.

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"syscall"
)

// The last byte of the addresses in a container's /24, as slirp4netns assigns them.
const (
	gatewayHost   = 2
	resolverHost  = 3
	containerHost = 100
)

// subnets are tried in this order. A container cannot reach a real host in its own subnet, and such a host may be behind
// the default route, so ranges for benchmarks and documentation come before private ones.
var subnets = []string{"198.19.254.0/24", "203.0.113.0/24", "198.51.100.0/24", "172.30.254.0/24", "10.254.254.0/24"}

// minRouteBits leaves out the default route, and its halves that VPNs add.
const minRouteBits = 8

func freeSubnet(routes []netip.Prefix) (netip.Prefix, error) {
	for _, text := range subnets {
		subnet := netip.MustParsePrefix(text)
		collides := func(route netip.Prefix) bool { return route.Bits() >= minRouteBits && route.Overlaps(subnet) }
		if !slices.ContainsFunc(routes, collides) {
			return subnet, nil
		}
	}
	return netip.Prefix{}, errors.New("the node has routes to all subnets that containers use; set values.containers.subnet")
}

// nodeRoutes returns the IPv4 destinations of all routing tables, which include the node's own addresses.
func nodeRoutes() (routes []netip.Prefix, err error) {
	dump, err := syscall.NetlinkRIB(syscall.RTM_GETROUTE, syscall.AF_INET)
	if err != nil {
		return nil, err
	}
	messages, err := syscall.ParseNetlinkMessage(dump)
	for _, m := range messages {
		attributes, _ := syscall.ParseNetlinkRouteAttr(&m) // the last message is no route
		for _, a := range attributes {
			if address, ok := netip.AddrFromSlice(a.Value); ok && a.Attr.Type == syscall.RTA_DST {
				routes = append(routes, netip.PrefixFrom(address, int(m.Data[1]))) // rtm_dst_len
			}
		}
	}
	return routes, err
}

func (s *Spec) chooseSubnet() error {
	if s.BlockNetwork || s.Subnet.IsValid() {
		return nil
	}
	routes, err := nodeRoutes()
	if err == nil {
		s.Subnet, err = freeSubnet(routes)
	}
	return err
}

func (s *Spec) address(host byte) string {
	address := s.Subnet.Addr().As4()
	address[3] = host
	return netip.AddrFrom4(address).String()
}

// resolvConf keeps the node's search domains and options. The network tool forwards queries to the node's resolver.
func (s *Spec) resolvConf(nodeConf string) string {
	if s.BlockNetwork {
		return ""
	}
	conf := "nameserver " + s.address(resolverHost) + "\n"
	for line := range strings.Lines(nodeConf) {
		if words := strings.Fields(line); len(words) > 1 && slices.Contains([]string{"search", "domain", "options"}, words[0]) {
			conf += strings.Join(words, " ") + "\n"
		}
	}
	return conf
}
