package config

import (
	"encoding/binary"
	"math"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// defaultSource returns the source address of the default route, or nil if there is no such route.
// It reads the kernel's routing table, so it needs no outside address.
func defaultSource() net.IP {
	table, err := syscall.NetlinkRIB(unix.RTM_GETROUTE, unix.AF_INET)
	if err != nil {
		return nil
	}
	messages, err := syscall.ParseNetlinkMessage(table)
	if err != nil {
		return nil
	}
	var source net.IP
	best := uint64(math.MaxUint64)
	for i := range messages {
		m := &messages[i]
		// The body begins with a struct rtmsg: how long the destination's prefix is, and the table.
		if m.Header.Type != unix.RTM_NEWROUTE || len(m.Data) < unix.SizeofRtMsg || m.Data[1] != 0 || m.Data[4] != unix.RT_TABLE_MAIN {
			continue
		}
		attributes, err := syscall.ParseNetlinkRouteAttr(m)
		if err != nil {
			continue
		}
		if ip, metric := routeSource(attributes); ip != nil && uint64(metric) < best {
			source, best = ip, uint64(metric)
		}
	}
	return source
}

// routeSource returns a route's preferred source address, or else the first address of its
// interface, and the route's metric. The lowest metric wins.
func routeSource(attributes []syscall.NetlinkRouteAttr) (source net.IP, metric uint32) {
	var index uint32
	for _, a := range attributes {
		switch {
		case len(a.Value) != 4:
		case a.Attr.Type == unix.RTA_PREFSRC:
			source = net.IP(a.Value)
		case a.Attr.Type == unix.RTA_OIF:
			index = binary.NativeEndian.Uint32(a.Value)
		case a.Attr.Type == unix.RTA_PRIORITY:
			metric = binary.NativeEndian.Uint32(a.Value)
		}
	}
	if source != nil {
		return source, metric
	}
	link, err := net.InterfaceByIndex(int(index))
	if err != nil {
		return nil, metric
	}
	addresses, _ := link.Addrs()
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil {
			return n.IP, metric
		}
	}
	return nil, metric
}
