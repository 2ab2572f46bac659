package keys_test

import (
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// lone is a member of a cluster that hears a stranger and sends into the void.
type lone struct{ now time.Time }

func (l *lone) Now() time.Time                          { return l.now }
func (l *lone) Drop(yr.ID)                              {}
func (l *lone) Send(_ yr.Node, add func([]byte) []byte) { add(nil) }
func (l *lone) Met(yr.Node) bool                        { return true }
func (l *lone) Authority() time.Time                    { return l.now.Add(time.Hour) }
func (l *lone) SlotsInSync(uint64, []yr.Slot)           {}
func (l *lone) SlotsStalled(uint64, []yr.Slot)          {}
func (l *lone) SlotsAlone(uint64, []yr.Slot)            {}

// FuzzFrame has another node say anything: it may be refused, and harms nobody.
func FuzzFrame(f *testing.F) {
	item := wire.AppendKeyItem(nil, &wire.KeyItem{Key: []byte("k"), Value: []byte("v"), Number: 1})
	for what := range uint8(50) {
		f.Add(uint8(wire.KeyHomeAsk), uint8(0), wire.AppendHomeAsk(nil, 1, &wire.HomeAsk{Map: 1, What: what, Wait: 9}, item)[wire.HeaderLen:])
	}
	f.Add(uint8(wire.KeyHomeAsk), uint8(0), wire.AppendHomeAsk(nil, 1, &wire.HomeAsk{Map: 1, What: 37}, nil)[wire.HeaderLen:])
	f.Add(uint8(wire.KeyHomeAnswer), uint8(0), wire.AppendHomeAnswer(nil, 1, 1, 1, item)[wire.HeaderLen:])
	for code := range int32(9) {
		items := wire.AppendKeyItem(nil, &wire.KeyItem{Code: code, Key: []byte("k"), Value: []byte("v"), Record: true})
		f.Add(uint8(wire.KeyCopy), uint8(0), wire.AppendHomeNote(nil, wire.KeyCopy, 0, 1, 1, items)[wire.HeaderLen:])
	}
	for t := wire.KeyCopied; t <= wire.KeyDrop; t++ {
		f.Add(uint8(t), uint8(1), wire.AppendHomeNote(nil, t, 1, 1, 1, item)[wire.HeaderLen:])
	}
	f.Fuzz(func(t *testing.T, kind, flags uint8, body []byte) {
		host := &lone{now: time.Unix(1_800_000_000, 0)}
		n := keys.New(keys.Options{Host: host, Cluster: host, Node: "a", Tag: yr.Tag{'a', 'a', 'a'}})
		m := &yr.SlotMap{Version: 1, Nodes: []yr.SlotNode{{ID: "a", Tag: yr.Tag{'a', 'a', 'a'}, Incarnation: 1}, {ID: "b", Tag: yr.Tag{'b', 'b', 'b'}, Incarnation: 2}}}
		for i := range m.Home { // half of them are at home at the stranger's
			m.Home[i], m.Replica[i] = uint16(i&1), uint16(1-i&1)
		}
		n.Map(m, 1)
		host.now = host.now.Add(3 * time.Second)
		n.Tick()
		for _, key := range []string{"k", "l", "m"} { // one of them is asked of the stranger
			n.Get(&keys.Get{Keys: list(key)}, func([]keys.Found) {})
			n.Set(&keys.Set{Writes: []keys.Write{{Key: []byte(key), Binding: keys.Binding{Value: []byte("v")}}}}, func([]keys.Outcome, error) {})
		}
		_ = n.Frame("b", wire.Header{Type: wire.Type(kind), Flags: flags, Corr: 1}, body)
		host.now = host.now.Add(time.Minute)
		n.Tick()
	})
}
