package config

import (
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// PortRange is an inclusive range of TCP ports. The zero value is empty.
type PortRange struct{ First, Last int }

// appPorts reads the range from which web applications get their ports.
func (r *reader) appPorts() PortRange {
	text := r.text("values", "frontend", "app_ports")
	if text == "" {
		return PortRange{}
	}
	from, to, _ := strings.Cut(text, "-")
	first, _ := strconv.Atoi(from)
	last, _ := strconv.Atoi(to)
	if first < 1 || last < first || last > 65535 {
		r.fail(yr.E("values.frontend.app_ports", yr.ParamInvalid, `%.80q is no range of ports; write "18000-18999", or "" for none`, text))
	}
	return PortRange{first, last}
}
