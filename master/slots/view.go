package slots

import (
	"fmt"
	"slices"
	"strings"

	"yr/pkg/yr"
)

// View shows a map as openYuanrong's tools do: by ranges of their ring.
func View(m *yr.SlotMap) yr.DataView {
	ranges := make([][]string, len(m.Nodes))
	for first := 0; first < yr.Slots; {
		home, end := m.Home[first], first+1
		for end < yr.Slots && m.Home[end] == home {
			end++
		}
		if home != yr.NoNode {
			ranges[home] = append(ranges[home], span(first, end-1))
		}
		first = end
	}
	v := yr.DataView{Version: m.Version, Workers: []yr.DataWorkerView{}}
	for slot := range m.Home {
		if m.SecondCopy(slot) == yr.NoNode {
			v.Unreplicated++
		}
		if m.Offline(slot) {
			v.Offline++
		}
	}
	for i, n := range m.Nodes {
		if n.ID == "" || n.State == yr.NodeKeyless && ranges[i] == nil {
			continue
		}
		w := yr.DataWorkerView{Address: n.Address, Node: n.ID, HostID: n.HostID, Ranges: ranges[i], State: "ACTIVE"}
		if w.Ranges == nil {
			w.Ranges, w.State = []string{}, "JOINING"
		}
		switch n.State {
		case yr.NodeStarting:
			w.Lifecycle, w.Health, w.State = "start", "STARTING", "JOINING"
		case yr.NodeUnreachable:
			w.Lifecycle, w.Health = "timeout", "UNHEALTHY"
		case yr.NodeDraining, yr.NodeKeyless:
			w.Lifecycle, w.Health, w.State = "exiting", "DRAINING", "LEAVING"
		default:
			w.Lifecycle, w.Health = "ready", "HEALTHY"
		}
		v.Workers = append(v.Workers, w)
	}
	slices.SortFunc(v.Workers, func(a, b yr.DataWorkerView) int { return strings.Compare(a.Address, b.Address) })
	return v
}

// span is the part of the ring from one slot to another, without its start: the
// first begins where the last ends.
func span(first, last int) string {
	start, _ := yr.Slot(first).Range() //nolint:gosec // a slot
	_, end := yr.Slot(last).Range()    //nolint:gosec // a slot
	if first == 0 && last == yr.Slots-1 {
		return fmt.Sprintf("[%d,%d]", start, end)
	}
	return fmt.Sprintf("(%d,%d]", start-1, end)
}
