package codec

// The slot map and its fallbacks in the registry.

import (
	"bytes"
	"compress/flate"
	"io"

	"google.golang.org/protobuf/proto"

	"yr/master/masterpb"
	"yr/master/slots"
	"yr/pkg/yr"
)

// PackSlots encodes a whole map and its fallbacks for the registry.
func PackSlots(m *yr.SlotMap, fallbacks *slots.Fallbacks) ([]byte, error) {
	p := Slots(m, 0)
	p.Fallbacks = encodeFallbacks(fallbacks)
	raw, err := proto.Marshal(p)
	if err != nil {
		return nil, yr.Wrap("encode the slot map", yr.Internal, err)
	}
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestSpeed)
	if err != nil {
		return nil, yr.Wrap("encode the slot map", yr.Internal, err)
	}
	_, _ = w.Write(raw) // to memory
	_ = w.Close()
	return packed.Bytes(), nil
}

// UnpackSlots is the inverse of PackSlots.
func UnpackSlots(packed []byte) (*yr.SlotMap, *slots.Fallbacks, error) {
	raw, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), maxSlotMap))
	if err != nil {
		return nil, nil, malformed("the slot map cannot be unpacked: %v", err)
	}
	p := new(masterpb.SlotsResponse)
	if err := proto.Unmarshal(raw, p); err != nil {
		return nil, nil, malformed("the slot map cannot be read: %v", err)
	}
	if p.GetBase() != 0 {
		return nil, nil, malformed("the slot map is not whole")
	}
	m, err := SlotMap(nil, p)
	if err != nil {
		return nil, nil, err
	}
	fallbacks, err := decodeFallbacks(p.GetFallbacks())
	if err != nil {
		return nil, nil, err
	}
	return m, fallbacks, nil
}

func encodeFallbacks(fallbacks *slots.Fallbacks) (encoded []*masterpb.SlotFallback) {
	entries := make(map[slots.Fallback]*masterpb.SlotFallback)
	for slot, f := range fallbacks {
		if f.Node == "" {
			continue
		}
		if entries[f] == nil {
			entries[f] = &masterpb.SlotFallback{Node: string(f.Node), Incarnation: f.Incarnation, Since: f.Since}
			encoded = append(encoded, entries[f])
		}
		entries[f].Slots = append(entries[f].Slots, uint32(slot))
	}
	return encoded
}

func decodeFallbacks(encoded []*masterpb.SlotFallback) (*slots.Fallbacks, error) {
	fallbacks := new(slots.Fallbacks)
	for _, entry := range encoded {
		f := slots.Fallback{Node: yr.Node(entry.GetNode()), Incarnation: entry.GetIncarnation(), Since: entry.GetSince()}
		for _, slot := range entry.GetSlots() {
			if slot >= yr.Slots {
				return nil, malformed("the slot map has a fallback for slot %d, which does not exist", slot)
			}
			fallbacks[slot] = f //nolint:gosec // checked above
		}
	}
	return fallbacks, nil
}
