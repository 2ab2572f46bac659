package keys_test

// Histories of durable keys: values, counters with repeated increments, locks and expiries. No fault excuses a loss.

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"yr/agent/keys"
	"yr/pkg/yr"
	"yr/test/harness/seeds"
)

const day = 24 * time.Hour

// durableState is one key. Each expiry is another number of days.
type durableState struct{ value, days string }

func (s durableState) apply(a action) (durableState, string) {
	switch a.op {
	case "set":
		return durableState{value: a.value}, ""
	case "delete":
		return durableState{}, ""
	case "expire":
		if s.value == "" {
			return s, none
		}
		return durableState{s.value, a.value}, ""
	case "ttl":
		return s, s.days
	case "get":
		return s, s.value
	}
	after, output, _ := a.applyTo(s.value)
	if a.op == "swap" && output == "true" {
		s.days = ""
	}
	return durableState{after, s.days}, output
}

var durableKey = porcupine.Model{
	Partition: byKey,
	Init:      func() any { return durableState{} },
	Step: func(state, input, output any) (bool, any) {
		after, expected := state.(durableState).apply(input.(action)) //nolint:forcetypeassert // nothing else is there
		return output == nil || output == expected, after
	},
}

// durableClient makes one request at a time, each on any node.
type durableClient struct {
	*history
	stop    *bool
	fences  map[string]uint64 // by key: the largest version that an update has returned
	attempt keys.Attempt
}

type ended = func(output string, code yr.Code)

func (c *durableClient) choose() action {
	c.values++
	a := action{key: fmt.Sprint("k:", c.w.rand.IntN(8)), value: fmt.Sprint(c.values * 1_000_000)}
	ops := strings.Fields("get get get get ttl set delete expire increment increment increment lock renew unlock")
	switch a.op = ops[c.w.rand.IntN(len(ops))]; {
	case c.w.rand.IntN(100) == 0:
		a.op = "list"
	case a.op == "expire":
		a.value = fmt.Sprint(2 + c.values%1000)
	case a.op == "lock":
		a.op, a.value = "swap", ">"+a.value
	case a.op == "renew":
		a.op, a.value = "swap", c.lastRead[a.key]+">"+a.value
	case a.op == "unlock":
		a.op, a.value = "swap", c.lastRead[a.key]+">"
	}
	return a
}

func (c *durableClient) act() {
	if *c.stop {
		return
	}
	a, index, began := c.choose(), len(c.operations), c.w.now
	c.tick++
	c.open++
	c.operations = append(c.operations, porcupine.Operation{Input: a, Call: c.tick, Return: math.MaxInt64})
	c.attempt.Sequence, c.attempt.Age = c.attempt.Sequence+1, 0
	var end ended
	end = func(output string, code yr.Code) {
		c.w.log("%v: %q %v", a, output, code)
		if isUpdate := a.op == "increment" || a.op == "swap"; code != yr.OK && isUpdate && c.w.now.Sub(began) < 15*time.Second {
			c.attempt.Age = c.w.now.Sub(began) + time.Second
			c.w.after(time.Second, func() { c.send(a, end) })
			return
		}
		c.tick++
		c.open--
		pause := time.Duration(c.w.rand.IntN(60)) * time.Millisecond
		if code == yr.OK {
			c.operations[index].Output, c.operations[index].Return = output, c.tick
			c.answered++
		} else {
			c.unknown++
			pause = 3 * time.Second // each unknown outcome multiplies the checker's work
		}
		c.w.after(pause, c.act)
	}
	c.send(a, end)
}

// send makes a request on a running node, which first may evict the key's value and record.
func (c *durableClient) send(a action, end ended) {
	alive := c.w.alive()
	if len(alive) == 0 {
		c.w.after(time.Second, func() { c.send(a, end) })
		return
	}
	m := alive[c.w.rand.IntN(len(alive))]
	life, over := m.life, false
	once := func(output string, code yr.Code) {
		if !over {
			over = true
			end(output, code)
		}
	}
	var watch func()
	watch = func() {
		if m.life != life {
			once("", yr.Communication)
		} else if !over {
			c.w.after(200*time.Millisecond, watch)
		}
	}
	watch()
	m.act(life, func() {
		for range max(c.w.rand.IntN(8)-5, 0) {
			m.Names(&keys.Names{What: keys.Evict, Keys: list(fmt.Sprint("k:", c.w.rand.IntN(8)))}, func([]keys.Outcome, error) {})
		}
		c.ask(m, a, once)
	})
}

// read is a read as in agent/values.
func (c *durableClient) read(m *member, key string, end ended) {
	m.Get(&keys.Get{Keys: list(key)}, func(found []keys.Found) {
		switch f, life := found[0], m.life; {
		case f.Stored:
			stored := c.w.shelf.kept[key]
			m.Restore("", []byte(key), stored.Version, &keys.Binding{Value: stored.Value}, func() {
				c.w.after(time.Millisecond, func() { m.act(life, func() { c.read(m, key, end) }) })
			})
		case f.Code == yr.ObjectNotFound:
			end("", yr.OK)
		default:
			c.lastRead[key] = string(f.Value)
			end(string(f.Value), f.Code)
		}
	})
}

func (c *durableClient) ask(m *member, a action, end ended) {
	key := []byte(a.key)
	changed := func(_ []keys.Outcome, err error) {
		if yr.CodeOf(err) == yr.ObjectNotFound {
			end(none, yr.OK)
		} else {
			end("", yr.CodeOf(err))
		}
	}
	switch a.op {
	case "get":
		c.read(m, a.key, end)
	case "set":
		writes := []keys.Write{{Key: key, Binding: keys.Binding{Value: []byte(a.value)}}}
		m.Set(&keys.Set{Mode: yr.WriteThrough, Consistency: yr.Causal, Writes: writes}, changed)
	case "delete":
		m.Names(&keys.Names{What: keys.Delete, Keys: list(a.key)}, changed)
	case "expire":
		days, _ := strconv.Atoi(a.value)
		m.Names(&keys.Names{What: keys.Expire, Keys: list(a.key), TTL: time.Duration(days) * 10 * day}, changed)
	case "ttl":
		m.Stat("", key, func(s *keys.Stat, err error) {
			switch {
			case yr.CodeOf(err) == yr.ObjectNotFound, err == nil && s.TimeToLive == 0:
				end("", yr.OK)
			case err == nil:
				end(fmt.Sprint(int(s.TimeToLive.Round(10*day)/(10*day))), yr.OK)
			default:
				end("", yr.CodeOf(err))
			}
		})
	case "list":
		c.list(m, key, 0, end)
	default:
		c.update(m, a, end)
	}
}

func (c *durableClient) list(m *member, key []byte, cursor uint64, end ended) {
	m.List(&keys.List{Prefix: key, Cursor: cursor, Limit: 100}, func(listed []keys.Listed, next uint64, err error) {
		if len(listed) == 0 && next != 0 {
			c.list(m, key, next, end)
		} else {
			end(fmt.Sprint(len(listed) > 0), yr.CodeOf(err))
		}
	})
}

func (c *durableClient) update(m *member, a action, end ended) {
	u := &keys.Update{Key: []byte(a.key), Mode: yr.WriteThrough, Increment: true, Amount: 1, Attempt: c.attempt}
	if expected, value, isSwap := strings.Cut(a.value, ">"); isSwap {
		u = &keys.Update{Key: u.Key, Mode: u.Mode, Expected: []byte(expected), Value: []byte(value), Attempt: c.attempt}
	}
	fence := c.fences[a.key]
	m.Update(u, func(result keys.Updated, err error) {
		if result.Version != 0 && result.Version <= fence {
			c.t.Errorf("%v has the fencing number %d after %d", a, result.Version, fence)
		}
		c.fences[a.key] = max(c.fences[a.key], result.Version)
		switch {
		case result.NeedsRead:
			c.read(m, a.key, func(string, yr.Code) { c.update(m, a, end) })
		case u.Increment:
			end(fmt.Sprint(result.Sum), yr.CodeOf(err))
		default:
			end(fmt.Sprint(result.Applied), yr.CodeOf(err))
		}
	})
}

// storageTrouble is a fault that concerns the second level.
func (w *world) storageTrouble() {
	w.faults++
	switch w.rand.IntN(4) {
	case 0:
		w.shelf.away = w.now.Add(time.Duration(w.rand.IntN(70)) * time.Second)
		w.log("the only master pauses for %v", w.shelf.away.Sub(w.now))
		for _, m := range w.nodes {
			m.mute = w.shelf.away
		}
	case 1:
		w.log("the second level is full")
		w.shelf.full = true
		w.after(time.Duration(w.rand.IntN(300))*time.Millisecond, func() { w.shelf.full = false })
	default:
		losesPower, victims := w.rand.IntN(2) == 0, slices.DeleteFunc(w.alive(), func(m *member) bool { return m.leaving })
		for _, m := range victims[w.rand.IntN(2):] {
			w.log("%s crashes; it loses its memory: %v", m.id, losesPower)
			m.crash()
			if losesPower {
				m.table, m.blank = keys.NewMemory(), true
			}
			w.after(time.Duration(100+w.rand.IntN(2000))*time.Millisecond, m.start)
		}
	}
}

// interruptLoading restarts all nodes without their memory. One of them then pauses, or loses the leader, while it
// loads its slots.
func (w *world) interruptLoading() {
	w.faults++
	nodes := slices.DeleteFunc(w.alive(), func(m *member) bool { return m.leaving })
	for _, m := range nodes {
		m.crash()
		m.table, m.blank = keys.NewMemory(), true
		w.after(time.Duration(100+w.rand.IntN(500))*time.Millisecond, m.start)
	}
	slow := nodes[w.rand.IntN(len(nodes))]
	w.shelf.slowNode = slow
	w.run(time.Second)
	w.until(time.Minute, slow.IsLoading)
	w.run(time.Duration(w.rand.IntN(3000)) * time.Millisecond)
	slow.mute = w.now.Add(time.Duration(6+w.rand.IntN(10)) * time.Second)
	if w.rand.IntN(2) == 0 {
		slow.paused = slow.mute
	}
	w.log("%s is away for %v while it loads", slow.id, slow.mute.Sub(w.now))
	w.shelf.slowNode = nil
}

func TestDurableKeysAreLinearizable(t *testing.T) {
	seeds.Run(t, 6, func(t *testing.T, seed uint64) {
		w, stop := newWorld(seed, 0), false
		w.shelf = newShelf()
		w.shelf.loadsNone = seed%2 == 0
		for i := range 3 {
			w.add(fmt.Sprint("n", i))
		}
		settle := func() {
			if !w.until(3*time.Minute, w.settled) {
				t.Fatal("not settled ", w.describe())
			}
		}
		settle()
		h, fences := &history{w: w, t: t, model: durableKey, lastRead: map[string]string{}}, map[string]uint64{}
		w.log = func(format string, args ...any) {
			t.Log(h.tick, w.now.Format("04:05.000"), fmt.Sprintf(format, args...))
		}
		for caller := range uint64(6) {
			(&durableClient{history: h, stop: &stop, fences: fences, attempt: keys.Attempt{Caller: caller + 1}}).act()
		}
		for _, fault := range append(slices.Repeat([]func(){w.trouble, w.storageTrouble}, 3), w.interruptLoading) {
			w.nuisances(5)
			settle()
			w.run(time.Duration(w.rand.IntN(3000)) * time.Millisecond)
			fault()
			settle()
		}
		w.run(patience)
		failed := h.unknown
		w.run(time.Second)
		stop = true
		if !w.until(3*patience, func() bool { return h.open == 0 }) || h.unknown > failed {
			t.Errorf("%d requests are open, and %d have failed after the faults", h.open, h.unknown-failed)
		}
		t.Logf("%d operations answered, %d unknown; %d faults", h.answered, h.unknown, w.faults)
		h.check()
	})
}
