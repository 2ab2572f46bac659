package keys_test

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"yr/agent/keys"
	"yr/pkg/yr"
)

// Clients of a simulated cluster, what they did and saw, and what follows from it.

// action is what a client asks of one key.
type action struct {
	op, key, value string
	span           *span
}

// span is when an action began and ended, in true time. answered is zero if its outcome is unknown.
type span struct{ asked, answered time.Time }

// register is one key, whose values are all different.
var register = model(false)

// forgetful is one key whose value may be lost, but never comes back.
var forgetful = model(true)

// What is said to a write of a new key.
const (
	written = "written"
	exists  = "exists"
)

func model(forgets bool) porcupine.Model {
	m := porcupine.NondeterministicModel{
		Partition: byKey,
		Init:      func() []any { return []any{""} },
		Step: func(state, input, output any) (next []any) {
			before := []any{state}
			if forgets && state != "" {
				before = append(before, "")
			}
			in := input.(action) //nolint:forcetypeassert // clients put nothing else there
			switch in.op {
			case "set":
				return []any{in.value}
			case "delete":
				return []any{""}
			}
			for _, s := range before {
				after, expected, ok := in.applyTo(s.(string)) //nolint:forcetypeassert // states are strings
				switch {
				case ok && (output == nil || output == expected):
					next = append(next, after)
				case in.op == "get" && output == s, in.op == "nx" && s != "" && output != written:
					next = append(next, s)
				case in.op == "nx" && s == "" && output != exists:
					next = append(next, in.value)
				}
			}
			return next
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprint(input, " -> ", output) },
	}
	return m.ToModel()
}

func byKey(history []porcupine.Operation) (parts [][]porcupine.Operation) {
	places := map[string]int{}
	for _, o := range history {
		key := o.Input.(action).key //nolint:forcetypeassert // clients put nothing else there
		i, ok := places[key]
		if !ok {
			i = len(parts)
			places[key], parts = i, append(parts, nil)
		}
		parts[i] = append(parts[i], o)
	}
	return parts
}

// history is what all clients did, in the order of one clock.
type history struct {
	model      porcupine.Model
	w          *world
	t          *testing.T
	tick       int64
	operations []porcupine.Operation
	open       int
	values     int
	answered   int
	unknown    int

	updates  bool              // clients also use the operations of updatehistory_test.go
	lastRead map[string]string // by key: what a compare-and-set expects

	mode     yr.WriteMode  // of all writes
	lost     int           // actions that failed with KeyLost
	lockTime time.Duration // if set, clients only read, and write absent keys with this time to live
}

// client does one thing after the other at one node.
type client struct {
	*history
	id      int
	at      *member
	session yr.ID
	keys    []string
	stop    *bool
}

// patience is the longest that an answer may take, whatever happens.
const patience = 25 * time.Second

// act does something with a random key, and goes on when it is answered.
func (c *client) act() {
	w := c.w
	if *c.stop {
		return
	}
	if !c.at.up || c.at.paused.After(w.now) {
		c.at = w.nodes[w.rand.IntN(len(w.nodes))]
		w.after(10*time.Millisecond, c.act)
		return
	}
	a := action{op: "get", key: c.keys[w.rand.IntN(len(c.keys))]}
	if n := w.rand.IntN(10); n < 5 {
		c.values++
		a.op, a.value = [...]string{"set", "set", "set", "nx", "delete"}[n], fmt.Sprintf("%d.%d", c.id, c.values)
	}
	if c.updates {
		a = c.withUpdates(a)
	}
	if c.lockTime > 0 && a.op != "get" {
		a.op = "nx"
	}
	a.span = &span{asked: w.now}
	c.tick++
	o := porcupine.Operation{ClientId: c.id, Input: a, Call: c.tick, Return: math.MaxInt64}
	index := len(c.operations)
	c.operations = append(c.operations, o)
	c.open++
	m, life, asked, over := c.at, c.at.life, w.now, false
	end := func(output string, code yr.Code) {
		if over {
			if m.life == life {
				c.t.Errorf("%v was answered twice", a)
			}
			return
		}
		over = true
		c.open--
		c.tick++
		switch code { //nolint:exhaustive // no other is expected
		case yr.OK:
			c.operations[index].Output, c.operations[index].Return = output, c.tick
			c.answered++
			a.span.answered = w.now
			if c.updates && (a.op == "get" || a.op == "increment") {
				c.lastRead[a.key] = output
			}
		case yr.DeadlineExceeded, yr.Communication:
			c.unknown++
		case yr.KeyLost:
			if c.mode != yr.Replicated {
				c.t.Errorf("%v: a key that is not replicated is reported as lost", a)
			}
			c.lost++
			fallthrough
		case yr.Unavailable: // it had no effect, like a read without a response
			c.operations[index].Input = action{op: "get", key: a.key}
			c.unknown++
		default:
			c.t.Errorf("%v: %v", a, keys.Explain(a.op, []byte(a.key), code))
		}
		w.after(time.Duration(w.rand.IntN(30))*time.Millisecond, c.act)
	}
	// A client whose daemon dies never hears the answer.
	var watch func()
	watch = func() {
		switch {
		case over:
		case m.life != life:
			end("", yr.Communication)
		case w.now.Sub(maxTime(asked, m.paused)) > patience:
			c.t.Errorf("%v at %s is not answered after %v\n%s", a, m.id, patience, w.describe())
			end("", yr.Communication)
		default:
			w.after(50*time.Millisecond, watch)
		}
	}
	w.after(50*time.Millisecond, watch)
	m.act(life, func() { c.ask(m, a, end) })
}

func (c *client) ask(m *member, a action, end func(output string, code yr.Code)) {
	key := [][]byte{[]byte(a.key)}
	first := func(outcomes []keys.Outcome) yr.Code {
		if len(outcomes) == 0 || outcomes[0].Code == yr.KeyExists {
			return yr.OK
		}
		return outcomes[0].Code
	}
	switch a.op {
	case "increment", "swap", "ttl", "list", "exist":
		c.askState(m, a, end)
	case "get":
		m.Get(&keys.Get{Session: c.session, Keys: key}, func(found []keys.Found) {
			if found[0].Code == yr.ObjectNotFound {
				end("", yr.OK)
				return
			}
			end(string(found[0].Value), found[0].Code)
		})
	case "delete":
		m.Names(&keys.Names{What: keys.Delete, Session: c.session, Keys: key}, func(o []keys.Outcome, _ error) { end("", first(o)) })
	default:
		s := &keys.Set{Session: c.session, Consistency: yr.Causal, Writes: []keys.Write{{Key: key[0], Binding: keys.Binding{Value: []byte(a.value)}}}}
		if a.op == "nx" {
			s.Existence = yr.NewKey
		}
		s.Mode, s.TTL = c.mode, c.lockTime
		m.set(s, func(o []keys.Outcome, _ error) {
			said := written
			if len(o) > 0 && o[0].Code == yr.KeyExists {
				said = exists
			}
			end(said, first(o))
		})
	}
}

// check says whether one copy of every key could have behaved like that.
func (h *history) check() {
	h.t.Helper()
	// What nobody heard of changes nothing.
	var told []porcupine.Operation
	for _, o := range h.operations {
		if o.Return != math.MaxInt64 || !o.Input.(action).isRead() { //nolint:forcetypeassert // clients put nothing else there
			told = append(told, o)
		}
	}
	for _, part := range byKey(told) {
		if result := porcupine.CheckOperationsTimeout(h.model, part, 20*time.Second); result != porcupine.Ok {
			h.t.Errorf("a history of %d operations is not linearizable (%v). The first that cannot be explained is the last of:\n%s", len(part), result, shortest(h.model, part))
		}
	}
}

// shortest is the end of the shortest beginning of a history that is not linearizable.
func shortest(model porcupine.Model, part []porcupine.Operation) string {
	slices.SortFunc(part, func(a, b porcupine.Operation) int { return int(a.Return - b.Return) })
	n := sort.Search(len(part), func(n int) bool {
		var begun []porcupine.Operation
		for i, o := range part {
			if i > n && (o.Call > part[n].Return || o.Input.(action).isRead()) { //nolint:forcetypeassert // clients put nothing else there
				continue
			}
			if i > n {
				o.Return = math.MaxInt64
			}
			begun = append(begun, o)
		}
		return !porcupine.CheckOperations(model, begun)
	})
	var lines []string
	for i := max(0, n-12); i <= min(n, len(part)-1); i++ {
		o := part[i]
		lines = append(lines, fmt.Sprintf("%d..%d client %d %v -> %q", o.Call, o.Return, o.ClientId, o.Input, o.Output))
	}
	for _, o := range part[min(n+1, len(part)):] {
		if o.Call < part[n].Return {
			lines = append(lines, fmt.Sprintf("under way: %d.. client %d %v", o.Call, o.ClientId, o.Input))
		}
	}
	return strings.Join(lines, "\n")
}
