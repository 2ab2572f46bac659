// Package table tracks which processes hold which device objects, and picks a source for each receiver. It is a pure state machine: a
// message goes in, and the resulting messages come out. See ../DESIGN.md.
package table

import (
	"slices"
	"time"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// ReconnectWindow is how long a member may re-register its objects after losing its connection or the table. Deletions are remembered for
// the same time.
const ReconnectWindow = 30 * time.Second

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
	replicas map[uint64]*replica // by ticket
	waiters  map[uint64]*waiter
	readers  int // of all its replicas
}

type name struct {
	tenant yr.Tenant
	key    string
}

// object is a device object. It exists while at least one of its replicas serves.
type object struct {
	name     name
	id       string
	sizes    []uint64
	once     bool
	replicas []*replica // oldest first
}

// replica is a member's buffer that holds, or is receiving, the bytes of an object.
type replica struct {
	object *object
	holder *member
	ticket uint64
	device int32
	since  time.Time

	origin  bool     // offered rather than received
	serves  bool     // readable by others, because it has or will have the whole object
	gone    bool     // removed from the table
	source  *replica // nil once the bytes have arrived
	from    Member   // the holder of the current or former source
	readers int      // replicas that read from this one

	path yr.DevicePath // how the bytes have arrived
}

// deletion is a delete request that waits for all holders to stop serving its objects.
type deletion struct {
	requester *member
	request   uint64
	holders   map[*member]bool
}

// tombstone keeps a reconnecting member from restoring a deleted object.
type tombstone struct {
	at        time.Time
	successor string // the object that the key has had since, if any, which may be re-registered
}

// Table holds the locations of all device objects in a cluster.
type Table struct {
	members   map[string]*member
	objects   map[name]*object
	waiting   map[name][]*waiter // oldest first
	deletions map[uint64]*deletion
	serial    uint64 // numbers waiters and deletions

	created      time.Time
	disconnected map[string]time.Time // when each member left
	tombstones   map[name]tombstone   // kept for ReconnectWindow
	swept        time.Time

	now   time.Time // the time of the current step
	woken []name    // keys whose waiters the step must recheck
	out   []Send    // the step's outgoing messages
}

// New returns an empty table.
func New(now time.Time) *Table {
	return &Table{
		members: map[string]*member{}, objects: map[name]*object{}, waiting: map[name][]*waiter{}, deletions: map[uint64]*deletion{},
		created: now, disconnected: map[string]time.Time{}, tombstones: map[name]tombstone{}, swept: now,
	}
}

// Join adds a member without replicas, replacing any member with the same ID.
func (t *Table) Join(now time.Time, m Member) []Send {
	sends := t.Leave(now, m.ID)
	t.members[m.ID] = &member{Member: m, replicas: map[uint64]*replica{}, waiters: map[uint64]*waiter{}}
	return sends
}

// Leave removes a member with its replicas and waiters.
func (t *Table) Leave(now time.Time, id string) []Send {
	return t.step(now, id, func(m *member) {
		delete(t.members, id)
		t.disconnected[id] = now
		for _, w := range m.waiters {
			t.removeWaiter(w)
		}
		for _, p := range m.replicas {
			t.remove(p)
		}
		for serial := range t.deletions {
			t.dropped(m, serial)
		}
	})
}

// Handle processes a member's message.
func (t *Table) Handle(now time.Time, from string, in *wirepb.DeviceMessage) []Send {
	return t.step(now, from, func(m *member) {
		switch in.GetKind() {
		case wirepb.DeviceMessage_OFFER:
			t.offer(m, in)
		case wirepb.DeviceMessage_WANT:
			t.addWaiters(m, in)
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
			t.respond(m, &message{Request: in.GetRequest(), Code: code(yr.VersionMismatch), Text: "the table of device objects is older than this SDK; upgrade the nodes"})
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

func (t *Table) respond(to *member, m *message) {
	if m.GetRequest() != 0 {
		m.Kind = wirepb.DeviceMessage_ANSWER
		t.send(to, m)
	}
}

func (t *Table) sweep() {
	if t.now.Sub(t.swept) < ReconnectWindow {
		return
	}
	t.swept = t.now
	for id, since := range t.disconnected {
		if !t.recent(since) {
			delete(t.disconnected, id)
		}
	}
	for n, d := range t.tombstones {
		if !t.recent(d.at) {
			delete(t.tombstones, n)
		}
	}
}

func (t *Table) recent(at time.Time) bool { return t.now.Sub(at) < ReconnectWindow }

func (t *Table) offer(m *member, in *message) {
	out := &message{Kind: wirepb.DeviceMessage_OFFERED, Request: in.GetRequest()}
	replaced := map[*member][]*item{}
	for _, it := range in.GetItems() {
		result := &item{Ticket: it.GetTicket()}
		if err := t.register(m, it, in.GetAgain(), replaced); err != nil {
			result.Code, result.Text = code(yr.CodeOf(err)), err.Error()
		}
		out.Items = append(out.Items, result)
	}
	for holder, items := range replaced {
		t.send(holder, &message{Kind: wirepb.DeviceMessage_DROP, Items: items})
	}
	t.send(m, out)
}

// register adds a complete replica.
func (t *Table) register(m *member, it *item, again bool, replaced map[*member][]*item) error {
	n := name{m.Tenant, it.GetKey()}
	if m.replicas[it.GetTicket()] != nil || m.waiters[it.GetTicket()] != nil {
		return yr.E(n.op(), yr.ParamInvalid, "ticket %d is in use", it.GetTicket())
	}
	d, wasDeleted := t.tombstones[n]
	if again && (!t.recent(t.created) && !t.recent(t.disconnected[m.ID]) || wasDeleted && d.successor != it.GetObject()) {
		return yr.E(n.op(), yr.ObjectNotFound, "it was deleted, or may have been, while this process had no connection; offer it again")
	}
	o := t.objects[n]
	if o != nil && o.id != it.GetObject() {
		own := slices.ContainsFunc(o.replicas, func(p *replica) bool { return p.origin && p.holder == m })
		if again || !own || o.once || it.GetOnce() {
			return yr.E(n.op(), yr.KeyExists, "%s holds it already; delete it first", o.replicas[0].holder.Member)
		}
		// The originator has replaced the object, so all copies are stale.
		t.deleteObject(n, replaced)
		d, wasDeleted, o = t.tombstones[n], true, nil
	}
	if o == nil {
		o = &object{name: n, id: it.GetObject(), sizes: it.GetSizes(), once: it.GetOnce()}
		t.objects[n] = o
		if wasDeleted {
			t.tombstones[n] = tombstone{d.at, o.id}
		}
	}
	t.add(&replica{object: o, holder: m, ticket: it.GetTicket(), device: it.GetDevice(), origin: !it.GetCopy(), serves: true})
	t.woken = append(t.woken, n)
	return nil
}

func (t *Table) add(p *replica) {
	p.since = t.now
	p.object.replicas = append(p.object.replicas, p)
	p.holder.replicas[p.ticket] = p
}

func (t *Table) remove(p *replica) {
	o := p.object
	p.detachSource()
	p.gone = true
	delete(p.holder.replicas, p.ticket)
	o.replicas = slices.DeleteFunc(o.replicas, func(q *replica) bool { return q == p })
	if t.objects[o.name] == o && !slices.ContainsFunc(o.replicas, func(q *replica) bool { return q.serves }) {
		delete(t.objects, o.name)
	}
	t.woken = append(t.woken, o.name)
}

// detachSource records that a replica has stopped reading.
func (p *replica) detachSource() {
	if p.source != nil {
		p.source.readers--
		p.source.holder.readers--
		p.source = nil
	}
}

// deleteObject removes a key's object, and adds the holders to notify to drops.
func (t *Table) deleteObject(n name, drops map[*member][]*item) {
	t.tombstones[n] = tombstone{at: t.now}
	if o := t.objects[n]; o != nil {
		for _, p := range slices.Clone(o.replicas) {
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
		switch p := m.replicas[it.GetTicket()]; {
		case p == nil:
			unknown = append(unknown, &item{Ticket: it.GetTicket()})
		case p.serves:
			if path := yr.DevicePath(it.GetPath()); path.Known() {
				p.path = path
			}
			p.detachSource()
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
		if p := m.replicas[it.GetTicket()]; p != nil {
			t.remove(p)
		}
		if w := m.waiters[it.GetTicket()]; w != nil {
			t.removeWaiter(w)
		}
	}
	t.respond(m, &message{Request: in.GetRequest()})
}

func (t *Table) delete(m *member, in *message) {
	drops := map[*member][]*item{}
	for _, it := range in.GetItems() {
		t.deleteObject(name{m.Tenant, it.GetKey()}, drops)
	}
	if len(drops) == 0 {
		t.respond(m, &message{Request: in.GetRequest()})
		return
	}
	t.serial++
	d := &deletion{requester: m, request: in.GetRequest(), holders: map[*member]bool{}}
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
	delete(d.holders, m)
	if len(d.holders) == 0 {
		delete(t.deletions, serial)
		t.respond(d.requester, &message{Request: d.request})
	}
}

func (t *Table) describe(m *member, in *message) {
	out := &message{Request: in.GetRequest()}
	for _, it := range in.GetItems() {
		n := name{m.Tenant, it.GetKey()}
		result := &item{Code: code(yr.ObjectNotFound), Text: n.op() + ": no process holds it"}
		if o := t.objects[n]; o != nil {
			result = &item{Sizes: o.sizes, Node: string(o.replicas[0].holder.Node), Member: o.replicas[0].holder.ID}
		}
		out.Items = append(out.Items, result)
	}
	t.respond(m, out)
}

func code(c yr.Code) uint32 { return uint32(c) } //nolint:gosec // codes are small and positive
