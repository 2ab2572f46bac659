//go:build !linux

package config

import "net"

// defaultSource finds no route. Only a node needs its own address, and nodes run on Linux.
func defaultSource() net.IP { return nil }
