// Package table knows which processes hold which device objects, and from whom
// each receiver reads. It has no lock, goroutine or clock: a message goes in, and
// the messages that follow from it come out. ../DESIGN.md tells why it is so.
package table

import (
	"slices"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Absence is how long after the loss of its connection, or of the table, a member
// may say again what it holds. Deletions are remembered for as long.
const Absence = 30 * time.Second

type (
	message = wirepb.DeviceMessage
	item    = wirepb.DeviceItem
)

// Member is one client of device objects.
type Member struct {
	ID      string
	Node    yr.Node
	Tenant  yr.Tenant
	PID     int
	Command string
}

// Send is a message for a member.
type Send struct {
	To      string
	Message *wirepb.DeviceMessage
}

type member struct {
	Member
	places map[uint64]*place // by ticket
	wants  map[uint64]*want
}

type name struct {
	tenant yr.Tenant
	key    string
}

// An object exists while one of its places serves.
type object struct {
	name   name
	id     string
	sizes  []uint64
	once   bool
	places []*place // oldest first
}

// A place is memory of a member that has the bytes of an object, or is getting them.
type place struct {
	object *object
	holder *member
	ticket uint64
	device int32
	since  time.Time

	origin  bool   // it was offered, not received
	serves  bool   // others may read it: it has all of the object, or will
	gone    bool   // it has left the table
	source  *place // where its bytes are coming from; nil: they are there
	from    Member // who that is or was
	readers int    // places whose source this is
}

// A deletion is answered when all who held its objects have stopped serving them.
type deletion struct {
	asker   *member
	request uint64
	holders map[*member]bool
}

// A deleted key may be offered again by a member that was away only as the object that it has had since.
type deleted struct {
	at    time.Time
	since string // "": none
}

// Table is the locations of all device objects of a cluster.
type Table struct {
	members   map[string]*member
	objects   map[name]*object
	waiting   map[name][]*want // oldest first
	deletions map[uint64]*deletion
	serial    uint64 // of wants and deletions

	born    time.Time
	away    map[string]time.Time // members, and since when
	deleted map[name]deleted     // while somebody may come back
	swept   time.Time

	now   time.Time // of the step under way,
	woken []name    // the keys whose waiters it may have helped,
	out   []Send    // and what it has to say
}

// New returns an empty table.
func New(now time.Time) *Table {
	return &Table{
		members: map[string]*member{}, objects: map[name]*object{}, waiting: map[name][]*want{}, deletions: map[uint64]*deletion{},
		born: now, away: map[string]time.Time{}, deleted: map[name]deleted{}, swept: now,
	}
}

// Join adds a member that holds nothing. One with the same ID leaves first.
func (t *Table) Join(now time.Time, m Member) []Send {
	sends := t.Leave(now, m.ID)
	t.members[m.ID] = &member{Member: m, places: map[uint64]*place{}, wants: map[uint64]*want{}}
	return sends
}

// Leave removes a member with all that it holds and wants.
func (t *Table) Leave(now time.Time, id string) []Send {
	return t.step(now, id, func(m *member) {
		delete(t.members, id)
		t.away[id] = now
		for _, w := range m.wants {
			t.forget(w)
		}
		for _, p := range m.places {
			t.remove(p)
		}
		for serial := range t.deletions {
			t.dropped(m, serial)
		}
	})
}

// Handle takes a message of a member.
func (t *Table) Handle(now time.Time, from string, in *wirepb.DeviceMessage) []Send {
	return t.step(now, from, func(m *member) {
		switch in.GetKind() {
		case wirepb.DeviceMessage_OFFER:
			t.offer(m, in)
		case wirepb.DeviceMessage_WANT:
			t.want(m, in)
		case wirepb.DeviceMessage_RECEIVED:
			t.received(m, in)
		case wirepb.DeviceMessage_RETRACT:
			t.retract(m, in)
		case wirepb.DeviceMessage_DELETE:
			t.delete(m, in)
		case wirepb.DeviceMessage_DROPPED:
			t.dropped(m, in.GetRequest())
		case wirepb.DeviceMessage_DESCRIBE:
			t.describe(m, in)
		default:
			t.answer(m, &message{Request: in.GetRequest(), Code: code(yr.VersionMismatch), Text: "the table of device objects is older than this SDK; upgrade the nodes"})
		}
	})
}

func (t *Table) step(now time.Time, id string, change func(*member)) []Send {
	m := t.members[id]
	if m == nil {
		return nil
	}
	t.now, t.out = now, nil
	t.sweep()
	change(m)
	t.wake()
	return t.out
}

func (t *Table) send(to *member, m *message) {
	if t.members[to.ID] == to {
		t.out = append(t.out, Send{to.ID, m})
	}
}

func (t *Table) answer(to *member, m *message) {
	if m.GetRequest() != 0 {
		m.Kind = wirepb.DeviceMessage_ANSWER
		t.send(to, m)
	}
}

func (t *Table) sweep() {
	if t.now.Sub(t.swept) < Absence {
		return
	}
	t.swept = t.now
	for id, since := range t.away {
		if !t.recent(since) {
			delete(t.away, id)
		}
	}
	for n, d := range t.deleted {
		if !t.recent(d.at) {
			delete(t.deleted, n)
		}
	}
}

func (t *Table) recent(at time.Time) bool { return t.now.Sub(at) < Absence }

func (t *Table) offer(m *member, in *message) {
	out := &message{Kind: wirepb.DeviceMessage_OFFERED, Request: in.GetRequest()}
	replaced := map[*member][]*item{}
	for _, it := range in.GetItems() {
		result := &item{Ticket: it.GetTicket()}
		if err := t.hold(m, it, in.GetAgain(), replaced); err != nil {
			result.Code, result.Text = code(yr.CodeOf(err)), err.Error()
		}
		out.Items = append(out.Items, result)
	}
	for holder, items := range replaced {
		t.send(holder, &message{Kind: wirepb.DeviceMessage_DROP, Items: items})
	}
	t.send(m, out)
}

// hold makes a place that has its bytes.
func (t *Table) hold(m *member, it *item, again bool, replaced map[*member][]*item) error {
	n := name{m.Tenant, it.GetKey()}
	if m.places[it.GetTicket()] != nil || m.wants[it.GetTicket()] != nil {
		return yr.E(n.op(), yr.ParamInvalid, "ticket %d is in use", it.GetTicket())
	}
	d, wasDeleted := t.deleted[n]
	if again && (!t.recent(t.born) && !t.recent(t.away[m.ID]) || wasDeleted && d.since != it.GetObject()) {
		return yr.E(n.op(), yr.ObjectNotFound, "it was deleted, or may have been, while this process had no connection; offer it again")
	}
	o := t.objects[n]
	if o != nil && o.id != it.GetObject() {
		own := slices.ContainsFunc(o.places, func(p *place) bool { return p.origin && p.holder == m })
		if again || !own || o.once || it.GetOnce() {
			return yr.E(n.op(), yr.KeyExists, "%s holds it already; delete it first", o.places[0].holder.Member)
		}
		// Its owner offers it anew, so what others have copied is out of date.
		t.end(n, replaced)
		d, wasDeleted, o = t.deleted[n], true, nil
	}
	if o == nil {
		o = &object{name: n, id: it.GetObject(), sizes: it.GetSizes(), once: it.GetOnce()}
		t.objects[n] = o
		if wasDeleted {
			t.deleted[n] = deleted{d.at, o.id}
		}
	}
	t.add(&place{object: o, holder: m, ticket: it.GetTicket(), device: it.GetDevice(), origin: !it.GetCopy(), serves: true})
	t.woken = append(t.woken, n)
	return nil
}

func (t *Table) add(p *place) {
	p.since = t.now
	p.object.places = append(p.object.places, p)
	p.holder.places[p.ticket] = p
}

func (t *Table) remove(p *place) {
	o := p.object
	p.settle()
	p.gone = true
	delete(p.holder.places, p.ticket)
	o.places = slices.DeleteFunc(o.places, func(q *place) bool { return q == p })
	if t.objects[o.name] == o && !slices.ContainsFunc(o.places, func(q *place) bool { return q.serves }) {
		delete(t.objects, o.name)
	}
	t.woken = append(t.woken, o.name)
}

// settle notes that a place reads no more.
func (p *place) settle() {
	if p.source != nil {
		p.source.readers--
		p.source = nil
	}
}

// end removes the object of a key, and adds to drops who has to be told.
func (t *Table) end(n name, drops map[*member][]*item) {
	t.deleted[n] = deleted{at: t.now}
	if o := t.objects[n]; o != nil {
		for _, p := range slices.Clone(o.places) {
			if p.serves {
				drops[p.holder] = append(drops[p.holder], &item{Ticket: p.ticket})
				t.remove(p)
			}
		}
	}
}

func (t *Table) received(m *member, in *message) {
	var unknown []*item
	for _, it := range in.GetItems() {
		switch p := m.places[it.GetTicket()]; {
		case p == nil:
			unknown = append(unknown, &item{Ticket: it.GetTicket()})
		case p.serves:
			p.settle()
			t.woken = append(t.woken, p.object.name)
		default:
			if p.object.once && !p.source.gone {
				t.remove(p.source)
			}
			t.remove(p)
		}
	}
	if unknown != nil {
		t.send(m, &message{Kind: wirepb.DeviceMessage_DROP, Items: unknown})
	}
}

func (t *Table) retract(m *member, in *message) {
	for _, it := range in.GetItems() {
		if p := m.places[it.GetTicket()]; p != nil {
			t.remove(p)
		}
		if w := m.wants[it.GetTicket()]; w != nil {
			t.forget(w)
		}
	}
	t.answer(m, &message{Request: in.GetRequest()})
}

func (t *Table) delete(m *member, in *message) {
	drops := map[*member][]*item{}
	for _, it := range in.GetItems() {
		t.end(name{m.Tenant, it.GetKey()}, drops)
	}
	if len(drops) == 0 {
		t.answer(m, &message{Request: in.GetRequest()})
		return
	}
	t.serial++
	d := &deletion{asker: m, request: in.GetRequest(), holders: map[*member]bool{}}
	t.deletions[t.serial] = d
	for holder, items := range drops {
		d.holders[holder] = true
		t.send(holder, &message{Kind: wirepb.DeviceMessage_DROP, Request: t.serial, Items: items})
	}
}

func (t *Table) dropped(m *member, serial uint64) {
	d := t.deletions[serial]
	if d == nil {
		return
	}
	if delete(d.holders, m); len(d.holders) == 0 {
		delete(t.deletions, serial)
		t.answer(d.asker, &message{Request: d.request})
	}
}

func (t *Table) describe(m *member, in *message) {
	out := &message{Request: in.GetRequest()}
	for _, it := range in.GetItems() {
		n := name{m.Tenant, it.GetKey()}
		result := &item{Code: code(yr.ObjectNotFound), Text: n.op() + ": no process holds it"}
		if o := t.objects[n]; o != nil {
			result = &item{Sizes: o.sizes, Node: string(o.places[0].holder.Node), Member: o.places[0].holder.ID}
		}
		out.Items = append(out.Items, result)
	}
	t.answer(m, out)
}

func code(c yr.Code) uint32 { return uint32(c) } //nolint:gosec // codes are small and positive
