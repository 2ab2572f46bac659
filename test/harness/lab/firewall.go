package lab

import "fmt"

// BlockPort makes the other hosts fail to connect to one TCP port of h, until open is called.
func (h *Host) BlockPort(port int) (open func() error, err error) {
	change := func(verb string) error {
		for _, other := range h.lab.Hosts {
			if other == h {
				continue
			}
			if err := ip(other.Name, fmt.Sprintf("rule %s to %s ipproto tcp dport %d prohibit", verb, h.Address, port)); err != nil {
				return err
			}
		}
		return nil
	}
	return func() error { return change("del") }, change("add")
}

// Renumber replaces the host's address.
func (h *Host) Renumber(address string) error {
	former := h.Address
	h.Address = address
	return ip(h.Name, "addr del "+former+"/24 dev eth0", "addr add "+address+"/24 dev eth0")
}
