package codec

// The unmet demand in a node's report.

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"yr/master/masterpb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// A report has the first MaxDemands demands that fit into maxDemandBytes.
const (
	MaxDemands     = 256
	maxDemandBytes = 256 << 10
)

func demands(list []scheduler.Demand) (encoded []*masterpb.Demand) {
	left := maxDemandBytes
	for _, d := range list[:min(len(list), MaxDemands)] {
		m := &masterpb.Demand{
			Kind: shortText(d.Kind), Name: shortText(d.Name), Shape: Group("", d.Shape),
			Count: count32(d.Count), Waiting: count32(d.Waiting), AgeMs: d.Age.Milliseconds(),
		}
		// A user's text that cannot be encoded must not fail the report, which is the node's heartbeat.
		if raw, err := proto.Marshal(m); err == nil && len(raw) <= left {
			encoded, left = append(encoded, m), left-len(raw)
		}
	}
	return encoded
}

func shortText(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxWord)], "") }

// demandsOf skips work that is over a limit. Its user gets the error when a node is requested for it.
func demandsOf(encoded []*masterpb.Demand) (list []scheduler.Demand) {
	for _, m := range encoded[:min(len(encoded), MaxDemands)] {
		if _, shape, err := GroupRequest(m.GetShape()); err == nil && len(shape.Bundles) > 0 {
			list = append(list, scheduler.Demand{
				Kind: m.GetKind(), Name: m.GetName(), Shape: shape, Count: int(m.GetCount()), Waiting: int(m.GetWaiting()),
				Age: time.Duration(m.GetAgeMs()) * time.Millisecond,
			})
		}
	}
	return list
}

func growth(g yr.Growth) *masterpb.Growth {
	if !g.Possible {
		return nil
	}
	return &masterpb.Growth{Possible: true, Required: g.Required, Allowed: g.Allowed, Starting: g.Starting}
}

func growthOf(m *masterpb.Growth) yr.Growth {
	return yr.Growth{Possible: m.GetPossible(), Required: m.GetRequired(), Allowed: m.GetAllowed(), Starting: m.GetStarting()}
}

func occupancy(o *scheduler.Occupancy) *masterpb.Occupancy {
	m := &masterpb.Occupancy{
		UsedBy: shortText(o.UsedBy), Movable: demands(o.Movable), MovableMs: o.MovableFor.Milliseconds(),
		Values: o.Values, Objects: rekeyed[string](o.Objects), Room: o.Room,
	}
	if len(m.GetMovable()) < len(o.Movable) { // the leader would plan for only a part of them
		m.Movable = nil
	}
	return m
}

func occupancyOf(m *masterpb.Occupancy) scheduler.Occupancy {
	return scheduler.Occupancy{
		UsedBy: m.GetUsedBy(), Movable: demandsOf(m.GetMovable()), MovableFor: time.Duration(m.GetMovableMs()) * time.Millisecond,
		Values: m.GetValues(), Objects: rekeyed[yr.Node](m.GetObjects()), Room: m.GetRoom(),
	}
}

func rekeyed[To, From ~string](sizes map[From]uint64) map[To]uint64 {
	if len(sizes) == 0 {
		return nil
	}
	converted := make(map[To]uint64, len(sizes))
	for node, size := range sizes {
		converted[To(node)] = size
	}
	return converted
}
