package keys_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// page is the result of a List, once it has ended.
type page struct {
	ended bool
	keys  int
	err   error
}

func beginList(n *keys.Node, deadline time.Time) *page {
	p := &page{}
	n.List(&keys.List{Limit: 1000, Deadline: deadline}, func(listed []keys.Listed, _ uint64, err error) {
		*p = page{true, len(listed), err}
	})
	return p
}

// slowShelf is a second level whose loads deliver one key at a time.
type slowShelf struct {
	*shelf
	each map[yr.Slot]func([]byte, *keys.Record)
	done []func(error)
}

func (s *slowShelf) Load(slot yr.Slot, each func([]byte, *keys.Record), done func(error)) {
	s.each[slot], s.done = each, append(s.done, done)
}

func (s *slowShelf) deliver(key string) {
	s.each[yr.SlotOf("", []byte(key))]([]byte(key), &keys.Record{Version: 1, Mode: uint8(yr.WriteThrough)})
}

func TestAListWaitsWhileANodeLoadsItsKeys(t *testing.T) {
	const timeout = 60
	for _, row := range []struct {
		name            string
		loading, failAt int // seconds; the load delivers a key in each
		ends            bool
	}{
		{name: "the load ends", loading: 40, ends: true},
		{name: "the load stalls", loading: 20, failAt: 20 + 12},
		{name: "the load never starts", failAt: 10},
		{name: "the load outlasts the request", loading: 100, failAt: timeout},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := &slowShelf{shelf: newShelf(), each: map[yr.Slot]func([]byte, *keys.Record){}}
			n := &node{t: t, now: time.Unix(1_800_000_000, 0)}
			n.Node = keys.New(keys.Options{Host: n, SecondLevel: s})
			began := n.now
			p := beginList(n.Node, began.Add(timeout*time.Second))
			for second := 0; !p.ended && second < 2*timeout; second++ {
				if second < row.loading {
					s.deliver(fmt.Sprint("k", second))
				} else if second == row.loading && row.ends {
					for _, done := range s.done {
						done(nil)
					}
				}
				n.after(time.Second)
			}
			if row.ends {
				require.Equal(t, page{ended: true, keys: row.loading}, *p)
				return
			}
			require.ErrorContains(t, p.err, "a node is still loading its stored keys")
			require.InDelta(t, row.failAt, n.now.Sub(began).Seconds(), 1)
		})
	}
}

func TestAListSaysWhatTheSecondLevelDid(t *testing.T) {
	for cause, broken := range map[string]bool{"could not read its stored keys": true, "is still reading its stored keys": false} {
		s := newShelf()
		n := onShelf(t, s)
		n.begin("k", "v", yr.WriteThrough)
		s.do()
		n.pageOut("k")
		s.broken = broken
		p := beginList(n.Node, n.now.Add(time.Minute))
		for range keys.Patience / time.Second {
			if broken {
				s.do()
			}
			n.after(time.Second)
		}
		require.ErrorContains(t, p.err, cause)
	}
}

func TestAListWaitsForReadsThatQueueBehindOthers(t *testing.T) {
	s := newShelf()
	n := onShelf(t, s)
	n.begin("k", "v", yr.WriteThrough)
	s.do()
	n.pageOut("k")
	p := beginList(n.Node, n.now.Add(time.Minute))
	queued := s.work
	s.work = nil
	for range 30 {
		beginList(n.Node, time.Time{})
		s.do()
		n.after(time.Second)
	}
	require.False(t, p.ended)
	s.work = queued
	s.do()
	require.Equal(t, page{ended: true, keys: 1}, *p)
}

func TestAListWaitsWhileAnotherNodeLoadsItsKeys(t *testing.T) {
	const count = 400
	w := newWorld(1, 0)
	w.shelf = newShelf()
	asker, other := w.add("n0"), w.add("n1")
	require.True(t, w.until(time.Minute, w.settled))
	for i := range count {
		w.shelf.kept[fmt.Sprint("k", i)] = keys.Record{Version: 1, Mode: uint8(yr.WriteThrough), Value: []byte("v")}
	}
	w.shelf.slowNode = other
	asker.reboot()
	other.reboot()
	w.run(5 * time.Second)

	var patient, hasty *page
	asker.act(asker.life, func() {
		patient, hasty = beginList(asker.Node, w.now.Add(time.Minute)), beginList(asker.Node, time.Time{})
	})
	require.True(t, w.until(time.Minute, func() bool { return patient != nil && patient.ended }))
	require.Equal(t, page{ended: true, keys: count}, *patient)
	require.ErrorContains(t, hasty.err, "a node is still loading its stored keys")
}
