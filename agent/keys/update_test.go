package keys_test

import (
	"fmt"
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// increments collects the results of increments of the key "k": sums, codes, or "read".
type increments []any

func (results *increments) begin(n *keys.Node, mode yr.WriteMode) {
	n.Update(&keys.Update{Key: []byte("k"), Increment: true, Amount: 1, Mode: mode}, func(u keys.Updated, err error) {
		switch {
		case err != nil:
			*results = append(*results, yr.CodeOf(err))
		case u.NeedsRead:
			*results = append(*results, "read")
		default:
			*results = append(*results, u.Sum)
		}
	})
}

func (results *increments) want(t *testing.T, what string, expected ...any) {
	t.Helper()
	want(t, what, fmt.Sprintln(*results...), fmt.Sprintln(expected...))
}

func TestAnIncrementWhoseResponseIsLostIsNotRepeated(t *testing.T) {
	w := quiet(t, 1, 3)
	home, asker, m := w.homeOf("k"), w.others("k")[0], w.leader.slots
	if asker.id == m.At(m.Replica[yr.SlotOf("", []byte("k"))]).ID {
		asker = w.others("k")[1]
	}
	home.link(asker).cut = w.now.Add(time.Hour)
	var results increments
	asker.act(asker.life, func() { results.begin(asker.Node, yr.MemoryOnly) })
	w.run(200 * time.Millisecond)
	home.kill()
	w.run(20 * time.Second)
	results.want(t, "response", yr.Communication)
	want(t, "value", w.read(asker, "k"), "1")
}

func TestALoserIsNotToldOfAWinnerThatOnlyTheHomeKnows(t *testing.T) {
	w := quiet(t, 1, 2)
	home := w.homeOf("k")
	home.link(w.others("k")[0]).cut = w.now.Add(time.Second)
	var won []bool
	for range 2 {
		home.act(home.life, func() {
			home.Update(&keys.Update{Key: []byte("k"), Value: []byte("v")}, func(u keys.Updated, err error) {
				want(t, "code", yr.CodeOf(err), yr.OK)
				won = append(won, u.Applied)
			})
		})
	}
	w.run(500 * time.Millisecond)
	want(t, "before the replica has it", fmt.Sprint(won), "[]")
	w.run(time.Second)
	want(t, "afterwards", fmt.Sprint(won), "[true false]")
}

func TestADurableCounterContinuesAfterARestart(t *testing.T) {
	for _, mode := range []yr.WriteMode{yr.WriteThrough, yr.WriteBack} {
		s, results := newShelf(), increments{}
		n := onShelf(t, s)
		for range 3 {
			results.begin(n.Node, mode)
		}
		s.do()
		n = onShelf(t, s)
		results.begin(n.Node, mode)
		n.fetch(s, "k")
		results.begin(n.Node, mode)
		s.do()
		results.want(t, mode.String(), 1, 2, 3, "read", 4)
	}
}

func TestNoIncrementBuildsOnAWriteThatIsRolledBack(t *testing.T) {
	s, results := newShelf(), increments{}
	n := onShelf(t, s)
	results.begin(n.Node, yr.WriteThrough)
	results.begin(n.Node, yr.WriteThrough)
	s.full = true
	s.step()
	s.full = false
	s.do()
	n.after(time.Second)
	s.do()
	results.want(t, "responses", yr.Communication, 1)
	want(t, "saved", string(s.kept["k"].Value), "1")
}

func TestNoTwoIncrementsGetTheSameSumAfterAFullDisk(t *testing.T) {
	w := fourOnShelf(t)
	incrementAtHome(t, w, 1)
	home, writer := w.homeOf("k"), w.others("k")[0]
	writer.slowSave, w.shelf.full = 4*time.Second, true
	var results increments
	for range 2 {
		stored := w.shelf.kept["k"]
		home.act(home.life, func() { home.Restore("", []byte("k"), stored.Version, &keys.Binding{Value: stored.Value}, func() {}) })
		writer.act(writer.life, func() { results.begin(writer.Node, yr.WriteThrough) })
		w.run(100 * time.Millisecond)
		home.act(home.life, func() { home.Get(&keys.Get{Keys: list("k")}, func([]keys.Found) {}) }) // it causes a rollback
		w.run(1500 * time.Millisecond)
	}
	w.shelf.full = false
	w.run(10 * time.Second)
	results.want(t, "responses", yr.Communication, yr.Communication)
	want(t, "saved", string(w.shelf.kept["k"].Value), "1")
}

func TestAWriteThatAnIncrementHasSkippedIsNotAcknowledged(t *testing.T) {
	w := fourOnShelf(t)
	incrementAtHome(t, w, 1)
	home, writer, stored := w.homeOf("k"), w.others("k")[0], w.shelf.kept["k"]
	writer.slowSave, w.shelf.full = 4*time.Second, true
	var results increments
	writer.act(writer.life, func() {
		writes := []keys.Write{{Key: []byte("k"), Binding: keys.Binding{Value: []byte("100")}}}
		writer.Set(&keys.Set{Mode: yr.WriteThrough, Consistency: yr.Causal, Writes: writes}, func(_ []keys.Outcome, err error) {
			results = append(results, yr.CodeOf(err))
		})
	})
	w.run(100 * time.Millisecond)
	home.act(home.life, func() { home.Get(&keys.Get{Keys: list("k")}, func([]keys.Found) {}) }) // it causes a rollback
	w.run(1500 * time.Millisecond)
	w.shelf.full = false
	home.act(home.life, func() { home.Restore("", []byte("k"), stored.Version, &keys.Binding{Value: stored.Value}, func() {}) })
	home.act(home.life, func() { results.begin(home.Node, yr.WriteThrough) })
	w.run(10 * time.Second)
	results.want(t, "the sum and the write's response", 2, yr.Communication)
	want(t, "saved", string(w.shelf.kept["k"].Value), "2")
}

func TestAHomeSavesTheValueOfAWriterThatIsGone(t *testing.T) {
	s, results := newShelf(), increments{}
	n := onShelf(t, s)
	n.begin("k", "41", yr.WriteThrough)
	s.work = nil
	n.ForgetSaves()
	results.begin(n.Node, yr.WriteThrough)
	n.after(time.Second)
	s.do()
	results.want(t, "response", 42)
}

func TestAnIncrementThatTimedOutWaitingForASaveIsNotAppliedLater(t *testing.T) {
	s, results := newShelf(), increments{}
	n := onShelf(t, s)
	n.begin("k", "41", yr.WriteThrough)
	results.begin(n.Node, yr.WriteThrough)
	n.after(keys.Patience)
	s.do()
	results.want(t, "response", yr.DeadlineExceeded)
	want(t, "value", n.get("k"), "41")
}

func TestAListingIsCompleteWhileSlotsMove(t *testing.T) {
	w := quiet(t, 1, 2)
	const count = 60
	for i := range count {
		w.write(w.nodes[0], fmt.Sprint("k", i), "v", yr.Causal)
	}
	w.run(time.Second)
	joined := w.add("j")
	w.nodes[1].link(joined).slow = w.now.Add(5 * time.Second)
	for end := w.now.Add(5 * time.Second); w.now.Before(end); {
		want(t, "keys", len(w.list(w.nodes[0], "", "k")), count)
	}
}
