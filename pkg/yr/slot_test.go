package yr

import (
	"slices"
	"testing"
)

// The values are those of the reference implementation of MurmurHash3_x86_32.
func TestMurmur3(t *testing.T) {
	for text, want := range map[string]uint32{
		"":                0,
		"a":               0x3c2569b2,
		"ab":              0x9bbfd75f,
		"abc":             0xb3dd93fa,
		"hello":           0x248bfa47,
		"hello, world":    0x149bbb7f,
		"The quick brown": 0x1e55c907,
	} {
		if got := murmur3([]byte(text)); got != want {
			t.Errorf("murmur3(%q) = %#x, want %#x", text, got, want)
		}
	}
}

func TestSlotOfTenant(t *testing.T) {
	if got, want := SlotOf("blue", []byte("k")), SlotOf("", []byte("blue$k")); got != want {
		t.Errorf("slot of k of tenant blue is %d, want that of blue$k, %d", got, want)
	}
	if got, want := SlotOf(DefaultTenant, []byte("k")), SlotOf("", []byte("k")); got != want {
		t.Errorf("slot of k of the default tenant is %d, want %d", got, want)
	}
}

func TestSlotsCoverTheRing(t *testing.T) {
	next := uint64(0)
	for s := range Slots {
		first, last := Slot(s).Range()
		if uint64(first) != next || last < first {
			t.Fatalf("slot %d covers %d to %d, want it to begin at %d", s, first, last, next)
		}
		next = uint64(last) + 1
	}
	if next != 1<<32 {
		t.Errorf("the slots end at %d, want 2^32", next)
	}
}

func TestOnlyACompleteCopyIsASecondCopy(t *testing.T) {
	m := &SlotMap{Nodes: []SlotNode{{ID: "a"}, {ID: "b"}, {ID: "c"}}}
	m.Replica[7], m.Sync[7] = 1, SlotInSync
	m.Replica[8], m.Sync[8] = 1, SlotCopying
	m.SetStandby(8, 2)
	for node, want := range map[Node][]Slot{"a": nil, "b": {7}, "c": {8}} {
		if got := m.SecondCopiesOn(node); !slices.Equal(got, want) {
			t.Errorf("node %s has the second copy of %v, want %v", node, got, want)
		}
	}
}
