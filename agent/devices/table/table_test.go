package table

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// lab is a table whose members are named by their node and a number: "a1".
type lab struct {
	*testing.T
	table   *Table
	now     time.Time
	tickets uint64
	heard   map[string][]*message
}

func newLab(t *testing.T, members ...string) *lab {
	l := &lab{T: t, now: time.Unix(1e9, 0), heard: map[string][]*message{}}
	l.table = New(l.now)
	l.join(members...)
	return l
}

func (l *lab) file(sends []Send) {
	for _, s := range sends {
		l.heard[s.To] = append(l.heard[s.To], s.Message)
	}
}

func (l *lab) join(members ...string) {
	for _, id := range members {
		l.file(l.table.Join(l.now, Member{ID: id, Node: yr.Node(id[:1])}))
	}
}

func (l *lab) leave(id string) { l.file(l.table.Leave(l.now, id)) }

func (l *lab) say(from string, kind wirepb.DeviceMessage_Kind, again bool, items ...*item) {
	l.file(l.table.Handle(l.now, from, &message{Kind: kind, Request: 7, Again: again, Items: items}))
}

func (l *lab) item(key string) *item {
	l.tickets++
	return &item{Key: key, Ticket: l.tickets, Sizes: []uint64{8}, Object: fmt.Sprint(l.tickets)}
}

// take returns the oldest message of a kind that a member has not looked at, or nil.
func (l *lab) take(id string, kind wirepb.DeviceMessage_Kind) *message {
	i := slices.IndexFunc(l.heard[id], func(m *message) bool { return m.GetKind() == kind })
	if i < 0 {
		return nil
	}
	m := l.heard[id][i]
	l.heard[id] = slices.Delete(l.heard[id], i, i+1)
	return m
}

func (l *lab) offer(from string, it *item, again bool) yr.Code {
	l.say(from, wirepb.DeviceMessage_OFFER, again, it)
	return yr.Code(l.take(from, wirepb.DeviceMessage_OFFERED).GetItems()[0].GetCode()) //nolint:gosec // a code
}

// source is the member that a want is sent to, the name of its failure, or "" while it waits.
func (l *lab) source(from string, it *item, again bool) string {
	l.say(from, wirepb.DeviceMessage_WANT, again, it)
	switch grants := l.take(from, wirepb.DeviceMessage_GRANT).GetItems(); {
	case len(grants) == 0:
		return ""
	case grants[0].GetCode() != 0:
		return yr.Code(grants[0].GetCode()).String() //nolint:gosec // a code
	default:
		return grants[0].GetMember()
	}
}

func expect[T comparable](l *lab, what string, got, want T) {
	l.Helper()
	if got != want {
		l.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func TestSources(t *testing.T) {
	l := newLab(t, "a1", "a2", "b1", "b2", "c1", "c2", "d1")
	l.offer("a1", l.item("k"), false)
	first := l.item("k")
	expect(l, "the first of a node", l.source("b1", first, false), "a1")
	expect(l, "the second, while the first receives", l.source("b2", l.item("k"), false), "b1")
	expect(l, "another node, from one without readers", l.source("c1", l.item("k"), false), "b2")
	expect(l, "beside the origin", l.source("a2", l.item("k"), false), "a1")
	l.leave("b1")
	expect(l, "not from one whose own source is gone", l.source("c2", l.item("k"), false), "a2")
	retry := l.item("k")
	retry.Avoid = []string{"a1", "a2", "c2"}
	expect(l, "after a failure, with no source left", l.source("d1", retry, true), yr.ObjectNotFound.String())
}

func TestANodeSendsToOneOtherWhileOthersCould(t *testing.T) {
	l := newLab(t, "a1", "a2", "a3", "b1", "c1")
	l.offer("a1", l.item("k"), false)
	l.source("a2", l.item("k"), false)
	l.source("a3", l.item("k"), false)
	expect(l, "the second node", l.source("b1", l.item("k"), false), "a2")
	expect(l, "the third, although the first has a process without readers", l.source("c1", l.item("k"), false), "b1")
}

func TestADeletionWaitsForTheHolders(t *testing.T) {
	l := newLab(t, "a1", "b1", "c1")
	l.offer("a1", l.item("k"), false)
	l.source("b1", l.item("k"), false)
	l.say("c1", wirepb.DeviceMessage_DELETE, false, &item{Key: "k"})
	expect(l, "a new reader", l.source("c1", l.item("k"), false), "")
	l.file(l.table.Handle(l.now, "a1", &message{Kind: wirepb.DeviceMessage_DROPPED, Request: l.take("a1", wirepb.DeviceMessage_DROP).GetRequest()}))
	expect(l, "the answer while one still holds it", l.take("c1", wirepb.DeviceMessage_ANSWER), nil)
	l.leave("b1")
	expect(l, "the answer", l.take("c1", wirepb.DeviceMessage_ANSWER).GetRequest(), 7)
}

func TestComingBack(t *testing.T) {
	for name, c := range map[string]struct {
		earlier   bool // the key has been deleted before
		meanwhile func(*lab)
		want      yr.Code
	}{
		"in time":  {true, func(l *lab) { l.now = l.now.Add(ReconnectWindow - 1) }, yr.OK},
		"too late": {false, func(l *lab) { l.now = l.now.Add(ReconnectWindow) }, yr.ObjectNotFound},
		"deleted":  {true, func(l *lab) { l.say("b1", wirepb.DeviceMessage_DELETE, false, &item{Key: "k"}) }, yr.ObjectNotFound},
		"taken":    {false, func(l *lab) { l.offer("b1", l.item("k"), false) }, yr.KeyExists},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "a1", "b1")
			l.now = l.now.Add(time.Hour)
			if c.earlier {
				l.say("b1", wirepb.DeviceMessage_DELETE, false, &item{Key: "k"})
			}
			held := l.item("k")
			l.offer("a1", held, false)
			l.leave("a1")
			c.meanwhile(l)
			l.join("a1")
			expect(l, "the offer", l.offer("a1", held, true), c.want)
		})
	}
}

// Whatever members do, calls read only from calls that were served earlier, a
// published object has one reader, nobody waits in vain, and nothing is left over.
func TestAnyHistory(t *testing.T) {
	members := []string{"a1", "a2", "a3", "b1", "b2", "c1"}
	for seed := range uint64(200) {
		chance := rand.New(rand.NewPCG(seed, 0))
		l := newLab(t, members...)
		served, calls := map[uint64]int{}, 0 // by ticket: the turn of its call
		for range 200 {
			who := members[chance.IntN(len(members))]
			var items []*item
			for _, k := range chance.Perm(4)[:1+chance.IntN(3)] {
				items = append(items, l.item(fmt.Sprint(k)))
				items[len(items)-1].Once = k == 0
			}
			switch old := (&item{Ticket: chance.Uint64N(l.tickets) + 1}); chance.IntN(12) {
			case 0, 1:
				l.say(who, wirepb.DeviceMessage_OFFER, false, items...)
			case 2, 3, 4, 5:
				l.say(who, wirepb.DeviceMessage_WANT, chance.IntN(5) == 0, items...)
			case 6, 7, 8:
				for ticket, p := range l.table.members[who].replicas {
					if p.source != nil && ticket%2 == old.GetTicket()%2 {
						l.say(who, wirepb.DeviceMessage_RECEIVED, false, &item{Ticket: ticket})
					}
				}
			case 9:
				l.say(who, wirepb.DeviceMessage_RETRACT, false, old)
			case 10:
				l.say(who, wirepb.DeviceMessage_DELETE, false, items[0])
			case 11:
				l.join(who)
			}
			if err := l.check(served, &calls); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		for _, who := range members {
			l.leave(who)
		}
		l.now = l.now.Add(2 * ReconnectWindow)
		l.join("z1")
		l.say("z1", wirepb.DeviceMessage_DESCRIBE, false)
		tab := l.table
		expect(l, "entries left", len(tab.objects)+len(tab.waiting)+len(tab.deletions)+len(tab.disconnected)+len(tab.tombstones), 0)
	}
}

func (l *lab) check(served map[uint64]int, steps *int) error {
	*steps++
	readers := map[*replica]int{}
	for _, m := range l.table.members {
		for ticket, p := range m.replicas {
			if served[ticket] == 0 {
				served[ticket] = *steps
			}
			readers[p.source]++
		}
	}
	for _, m := range l.table.members {
		for ticket, p := range m.replicas {
			if s := p.source; s != nil && s.source != nil && !s.gone && (served[s.ticket] > served[ticket] || s.holder == m) {
				return fmt.Errorf("%d reads from %d, which was served later or is its own", ticket, s.ticket)
			}
			if p.readers != readers[p] || p.object.once && p.readers > 1 {
				return fmt.Errorf("%d has %d readers and counts %d", ticket, readers[p], p.readers)
			}
		}
		for ticket, w := range m.waiters {
			if o := l.table.objects[w.name]; w.retry || o != nil && o.choose(w) != nil {
				return fmt.Errorf("%d waits, and should have an answer", ticket)
			}
		}
	}
	return nil
}
