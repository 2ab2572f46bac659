package config

import (
	"fmt"
	"net"
)

// outboundIP returns the address at which other machines see this machine. Without a route to
// them, it returns the first non-loopback address, or else 127.0.0.1.
func outboundIP() string {
	if ip := defaultSource(); ip != nil {
		return ip.String()
	}
	for _, text := range interfaceIPs() {
		if ip := net.ParseIP(text); !ip.IsLoopback() && ip.To4() != nil {
			return text
		}
	}
	return "127.0.0.1"
}

// RouteTo is the address of this machine from which a packet to host:port would
// leave, and so the one at which that host can most likely reach it. Connecting a
// datagram socket sends nothing.
func RouteTo(address string) (string, error) {
	c, err := net.Dial("udp", address)
	if err != nil {
		return "", err
	}
	defer func() { _ = c.Close() }()
	a, ok := c.LocalAddr().(*net.UDPAddr)
	if !ok || a.IP.IsUnspecified() {
		return "", fmt.Errorf("no address of this machine leads to %s", address)
	}
	return a.IP.String(), nil
}

func interfaceIPs() []string {
	addresses, _ := net.InterfaceAddrs()
	var ips []string
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok {
			ips = append(ips, n.IP.String())
		}
	}
	return ips
}
