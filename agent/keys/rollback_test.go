package keys_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// fetch reads a small value as agent/values does, from the shelf if only that has it.
func (n *node) fetch(s *shelf, key string) (value string) {
	n.Get(&keys.Get{Keys: list(key)}, func(f []keys.Found) {
		if value = string(f[0].Value); f[0].Stored {
			kept := s.kept[key]
			value = string(kept.Value)
			n.Restore("", []byte(key), kept.Version, &keys.Binding{Value: kept.Value}, func() {})
		}
	})
	return value
}

func TestAWriteThroughThatFailsLeavesTheKeyAsItWas(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	write := func(value string, set keys.Set) (code yr.Code) {
		set.Mode, set.Writes = yr.WriteThrough, []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte(value)}}}
		n.Set(&set, func(_ []keys.Outcome, err error) { code = yr.CodeOf(err) })
		s.do()
		return code
	}
	write("old", keys.Set{TTL: time.Hour})
	s.full = true
	want(t, "answer", write("longer", keys.Set{TTL: time.Second, Seal: true}), yr.DiskFull)
	n.after(time.Minute)
	want(t, "size", n.names(keys.Names{What: keys.Exist}, "k"), "0:0:3")
	want(t, "value", n.fetch(s, "k"), "old")
	want(t, "it is not sealed", write("again", keys.Set{}), yr.DiskFull)
	n.after(time.Hour)
	s.do()
	want(t, "when the old value's time is over", fmt.Sprint(n.get("k"), len(s.kept)), none+"0")
}

func TestAWriteThroughWhoseBytesAreLostLeavesThePreviousValue(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "old", yr.WriteThrough)
	s.do()
	large := keys.Write{Key: []byte("k"), Binding: keys.Binding{Object: yr.NewID(), Size: 1 << 30}}
	n.Set(&keys.Set{Mode: yr.WriteThrough, Writes: []keys.Write{large}}, func([]keys.Outcome, error) {})
	s.work = nil // its node has died
	n.names(keys.Names{What: keys.Lost}, "k")
	s.do()
	want(t, "value", n.fetch(s, "k"), "old")
}

func TestAWriteThatWasCutOffOnTheSecondLevelCanBeRead(t *testing.T) {
	s := newShelf()
	onShelf(t, s).begin("k", "old", yr.WriteThrough)
	s.do()
	n := onShelf(t, s)
	s.kept["k"] = keys.Record{Version: s.kept["k"].Version + 1, Value: []byte("new")} // under the old one's head
	n.fetch(s, "k")
	want(t, "in memory", n.get("k"), "new")
}

// TestRefusedWritesChangeNothing has writes and deletions of one key overlap, end in any order, and fail.
func TestRefusedWritesChangeNothing(t *testing.T) {
	for seed := range uint64(100) {
		random, s := rand.New(rand.NewPCG(seed, 0)), newShelf()
		n := onShelf(t, s)
		var operations []porcupine.Operation
		clock, open := int64(0), 0
		begin := func(a action) func(output string, happened bool) {
			clock, open = clock+1, open+1
			call := clock
			return func(output string, happened bool) {
				if clock, open = clock+1, open-1; happened {
					operations = append(operations, porcupine.Operation{Input: a, Output: output, Call: call, Return: clock})
				}
			}
		}
		step := func() {
			i := random.IntN(len(s.work))
			work := s.work[i]
			s.work, s.full = slices.Delete(s.work, i, i+1), random.IntN(2) == 0
			work()
		}
		for round := range 30 {
			for k := range 1 + random.IntN(4) {
				if value := fmt.Sprint(round, ".", k); random.IntN(5) > 0 {
					end := begin(action{op: "set", key: "k", value: value})
					writes := []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte(value)}}}
					n.Set(&keys.Set{Mode: yr.WriteThrough, Writes: writes}, func(_ []keys.Outcome, err error) { end("", err == nil) })
				} else {
					end := begin(action{op: "delete", key: "k", value: ""})
					n.Names(&keys.Names{What: keys.Delete, Keys: list("k")}, func([]keys.Outcome, error) { end("", true) })
				}
				for len(s.work) > 0 && random.IntN(2) == 0 {
					step()
				}
			}
			for range 3 {
				for len(s.work) > 0 {
					step()
				}
				n.after(time.Second)
			}
			want(t, "questions without an answer", open, 0)
			value := n.fetch(s, "k")
			want(t, "it exists", n.names(keys.Names{What: keys.Exist}, "k") != "", value != "")
			want(t, "on the second level", string(s.kept["k"].Value), value)
			begin(action{op: "get", key: "k", value: ""})(value, true)
		}
		if !porcupine.CheckOperations(register, operations) || t.Failed() {
			t.Fatalf("seed %d:\n%s", seed, shortest(register, operations))
		}
	}
}
