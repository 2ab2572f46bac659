package keys_test

import (
	"fmt"
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// observe starts every kind of request that shows whether "k" exists, and returns the results so far.
func (n *node) observe() map[string]bool {
	exists := map[string]bool{}
	n.Get(&keys.Get{Keys: list("k")}, func(f []keys.Found) { exists["get"] = f[0].Code == yr.OK })
	n.Names(&keys.Names{What: keys.Exist, Keys: list("k")}, func(o []keys.Outcome, _ error) { exists["exist"] = len(o) > 0 })
	n.Stat("", []byte("k"), func(s *keys.Stat, _ error) { exists["stat"] = s != nil })
	n.List(&keys.List{Limit: 10}, func(l []keys.Listed, _ uint64, _ error) { exists["list"] = len(l) > 0 })
	return exists
}

func allSay(exists bool) string {
	return fmt.Sprint(map[string]bool{"get": exists, "exist": exists, "stat": exists, "list": exists})
}

// pageOut evicts a key's value, and then its record.
func (n *node) pageOut(key string) {
	for range 2 {
		want(n.t, "eviction", n.names(keys.Names{What: keys.Evict}, key), "")
	}
}

func TestNobodySeesAWriteThroughBeforeItIsSaved(t *testing.T) {
	for _, fails := range []bool{false, true} {
		s := newShelf()
		n := onShelf(t, s)
		awaited := ""
		n.Get(&keys.Get{Keys: list("k"), Deadline: n.now.Add(time.Hour)}, func(f []keys.Found) { awaited = show(f) })
		n.begin("k", "v", yr.WriteThrough)
		exists := n.observe()
		want(t, "responses before the save", fmt.Sprint(len(exists), awaited), "0")
		s.full = fails
		s.do()
		want(t, "afterwards", fmt.Sprint(exists), allSay(!fails))
		want(t, "a waiting reader has the value", awaited == "v", !fails)
	}
}

func TestNobodySeesADeletionBeforeItIsSaved(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteThrough)
	s.do()
	n.names(keys.Names{What: keys.Delete}, "k")
	exists := n.observe()
	want(t, "responses before", len(exists), 0)
	s.do()
	want(t, "afterwards", fmt.Sprint(exists), allSay(false))
}

func TestAnExpiryIsSavedBeforeItApplies(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteThrough)
	s.do()
	var results []any
	for _, ttl := range []time.Duration{time.Hour, time.Minute} {
		before := len(results)
		n.Names(&keys.Names{What: keys.Expire, Keys: list("k"), TTL: ttl}, func(_ []keys.Outcome, err error) {
			results = append(results, yr.CodeOf(err))
		})
		n.Stat("", []byte("k"), func(known *keys.Stat, _ error) { results = append(results, known.TimeToLive) })
		want(t, "responses before the save", len(results), before)
		s.do()
		s.broken = true
	}
	want(t, "responses", fmt.Sprint(results), fmt.Sprint([]any{yr.OK, time.Hour, yr.DiskFailed, time.Hour}))
	want(t, "saved", s.kept["k"].Expires, n.now.Add(time.Hour).UnixMilli())
}

func TestAStopWaitsForAnExpiryThatIsWrittenBack(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteBack)
	s.do()
	s.broken = true
	n.names(keys.Names{What: keys.Expire, TTL: time.Minute}, "k")
	n.names(keys.Names{What: keys.Expire, TTL: time.Hour}, "k")
	expires := n.now.Add(time.Hour).UnixMilli()
	s.do()
	want(t, "unsaved", n.Unsaved(), 1)
	s.broken = false
	n.after(time.Second)
	s.do()
	want(t, "unsaved, and the stored time", fmt.Sprint(n.Unsaved(), s.kept["k"].Expires), fmt.Sprint(0, expires))
}

func TestABatchSavesItsKeysWhileOneOfThemWaits(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("slow", "v", yr.WriteThrough)
	s.work = nil
	value := keys.Binding{Value: []byte("w")}
	writes := []keys.Write{{Key: []byte("slow"), Binding: value}, {Key: []byte("k"), Binding: value}}
	n.Set(&keys.Set{Mode: yr.WriteThrough, Existence: yr.NewKey, Writes: writes}, func([]keys.Outcome, error) {})
	s.do()
	want(t, "value", n.get("k"), "w")
}

func TestAPagedOutKeyIsFoundAfterACrashAndARestart(t *testing.T) {
	s, memory := newShelf(), newMemory(t)
	var n *node
	var table keys.Table
	start := func(with keys.Table) {
		n, table = &node{t: t, now: time.Unix(1_800_000_000, 0)}, with
		n.Node = keys.New(keys.Options{Host: n, Table: table, SecondLevel: s})
		s.do()
	}
	start(memory.open())
	n.begin("k", "v", yr.WriteThrough)
	s.do()
	s.loadsNone = true
	for _, event := range []func(){func() {}, func() { start(memory.crash()) }, func() { start(keys.NewMemory()) }} {
		n.pageOut("k")
		event()
		_, inTable := table.Get(yr.SlotOf("", []byte("k")), []byte("k"))
		want(t, "in the table", inTable, false)
		exists, otherMode := n.observe(), n.begin("k", "w", yr.MemoryOnly)
		s.do()
		want(t, "found", fmt.Sprint(exists), allSay(true))
		want(t, "a write with another mode", (*otherMode)[0], yr.ParamInvalid)
		want(t, "value", n.fetch(s, "k"), "v")
	}
}

func TestABrokenSecondLevelFailsOnlyRequestsForPagedOutKeys(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteThrough)
	s.do()
	n.pageOut("k")
	s.broken = true
	var failure error
	n.Names(&keys.Names{What: keys.Exist, Keys: list("other", "k")}, func(_ []keys.Outcome, err error) { failure = err })
	neighbor := "n"
	for i := 0; yr.SlotOf("", []byte(neighbor)) != yr.SlotOf("", []byte("k")); i++ {
		neighbor = fmt.Sprint("n", i)
	}
	want(t, "another key of the slot", n.get(neighbor), none)
	for range 7 {
		s.do()
		n.after(time.Second)
	}
	want(t, "code", yr.CodeOf(failure), yr.DiskFailed)
}

func TestAPagedOutKeyLeavesTheDiskAfterItsExpiry(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.Update(&keys.Update{Key: []byte("k"), Value: []byte("v"), Mode: yr.WriteThrough, TTL: time.Hour}, func(keys.Updated, error) {})
	s.do()
	n.pageOut("k")
	for _, stored := range []int{1, 1, 0} {
		n.after(25 * time.Minute)
		s.do()
		want(t, "stored keys", len(s.kept), stored)
	}
}

func TestARepeatedIncrementCountsOnce(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	add := func(caller, sequence uint64, age time.Duration) (result string) {
		attempt := keys.Attempt{Caller: caller, Sequence: sequence, Age: age}
		u := &keys.Update{Key: []byte("k"), Increment: true, Amount: 1, Mode: yr.WriteThrough, Attempt: attempt}
		n.Update(u, func(u keys.Updated, err error) { result = fmt.Sprint(u.Sum, yr.CodeOf(err)) })
		s.do()
		return result
	}
	unknown := fmt.Sprint(0, yr.Communication)
	want(t, "a missing counter after a restart", add(1, 1, time.Second), unknown)
	n.after(2 * time.Second)
	want(t, "the first attempt has not arrived", add(1, 1, time.Second), "1 OK")
	want(t, "another caller", add(2, 1, 0), "2 OK")
	n = onShelf(t, s)
	want(t, "after a restart", add(1, 1, time.Second), "1 OK")
	reset := []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte("100")}}}
	n.Set(&keys.Set{Mode: yr.WriteThrough, Consistency: yr.Causal, Writes: reset}, func([]keys.Outcome, error) {})
	want(t, "after a reset", add(2, 1, time.Second), "2 OK")
	want(t, "the next increment", add(2, 2, 0), "101 OK")
	want(t, "a late first attempt", add(2, 1, 0), unknown)
	for caller := range uint64(127) {
		add(10+caller, 1, 0)
	}
	want(t, "after 127 other callers", add(2, 2, time.Second), "101 OK")
	want(t, "after 128", add(1, 1, time.Second), unknown)
	n.after(11 * time.Minute)
	want(t, "much later", add(3, 1, time.Second), "229 OK")
	want(t, "after ten minutes", add(20, 1, 11*time.Minute), unknown)
	n.names(keys.Names{What: keys.Delete}, "k")
	want(t, "after a deletion", add(3, 1, time.Second), unknown)
}

func TestARepeatedConditionalWriteHasOneResult(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.after(2 * time.Second)
	const first, again = 0, time.Second
	swap := func(caller uint64, expected, value string, age time.Duration) (result string) {
		u := &keys.Update{Key: []byte("k"), Expected: []byte(expected), Value: []byte(value), Mode: yr.WriteThrough}
		u.Attempt = keys.Attempt{Caller: caller, Sequence: 1, Age: age}
		n.Update(u, func(u keys.Updated, err error) { result = fmt.Sprint(u.Applied, yr.CodeOf(err)) })
		s.do()
		return result
	}
	applied, refused, unknown := "true OK", "false OK", fmt.Sprint(false, yr.Communication)
	want(t, "the first attempt has not arrived", swap(1, "", "a", again), applied)
	want(t, "the winner", swap(1, "", "a", again), applied)
	want(t, "a loser with the same value", swap(2, "", "a", again), refused)
	want(t, "a change", swap(3, "a", "b", first), applied)
	want(t, "an early repetition", swap(4, "a", "c", again), refused)
	want(t, "the change is reverted", swap(5, "b", "a", first), applied)
	want(t, "the late first attempt of a refused write", swap(4, "a", "c", first), refused)
	n = onShelf(t, s)
	n.fetch(s, "k")
	want(t, "the change after a restart", swap(3, "a", "b", again), applied)
	want(t, "the value", n.get("k"), "a")

	n.after(2 * time.Minute)
	want(t, "a deletion", swap(6, "a", "", first), applied)
	want(t, "the key is created again", swap(7, "", "a", first), applied)
	want(t, "the deletion again", swap(6, "a", "", again), applied)
	for caller := range uint64(16) {
		swap(10+caller, "a", "", first)
		swap(30+caller, "", "a", first)
	}
	want(t, "after 16 other deletions", swap(6, "a", "", again), unknown)
	n = onShelf(t, s)
	n.fetch(s, "k")
	want(t, "a deletion after a restart", swap(25, "a", "", again), unknown)
	want(t, "the value at the end", n.get("k"), "a")
}
