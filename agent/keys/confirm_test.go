package keys_test

import (
	"testing"
	"time"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// incrementAtHome makes durable increments of "k" one after the other, and returns right after the last response.
func incrementAtHome(t *testing.T, w *world, count int) {
	home := w.homeOf("k")
	var results increments
	for i := range count {
		home.act(home.life, func() { results.begin(home.Node, yr.WriteThrough) })
		if !w.until(time.Second, func() bool { return len(results) > i }) {
			t.Fatal("no response", w.describe())
		}
	}
}

func TestADurableUpdateSendsItsReplicaOneCopy(t *testing.T) {
	w := fourOnShelf(t)
	w.run(time.Second)
	home, before := w.homeOf("k"), w.frames
	var results increments
	for range 10 {
		home.act(home.life, func() { results.begin(home.Node, yr.WriteThrough) })
	}
	w.run(time.Second)
	results.want(t, "sums", 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	if frames := w.frames - before; frames >= 30 {
		t.Errorf("10 updates took %d frames; expected 20 for copies and acknowledgements, and few confirmations", frames)
	}
}

func TestTheNextHomeNeedsNoSecondLevelForAConfirmedUpdate(t *testing.T) {
	w := fourOnShelf(t)
	incrementAtHome(t, w, 2)
	w.run(2 * keys.ConfirmDelay)
	reader := w.others("k")[0]
	w.shelf.away = w.now.Add(time.Hour)
	w.homeOf("k").kill()
	w.run(20 * time.Second)
	want(t, "value", w.read(reader, "k"), "2")
}

func TestAnUpdateOutlivesAHomeThatDiesBeforeItsConfirmation(t *testing.T) {
	w := fourOnShelf(t)
	incrementAtHome(t, w, 2)
	reader := w.others("k")[0]
	w.homeOf("k").kill()
	var results increments
	w.run(20 * time.Second)
	reader.act(reader.life, func() { results.begin(reader.Node, yr.WriteThrough) })
	w.run(5 * time.Second)
	results.want(t, "sum", 3)
}
