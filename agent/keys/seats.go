package keys

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// Who decides: what this node is to each slot, as the leader's slot map says, and the
// handing over from one home to the next. A home decides only while it has authority,
// which the leader lends it for a few seconds at a time; so when the leader takes a
// node for dead and gives its slots away, that node has stopped, whatever it believes.

// Cluster is how a Node reaches the others and the leader. Its methods never wait.
type Cluster interface {
	// Send queues a frame: it arrives in order, exactly once, while both nodes live. If
	// one does not, NodeLost says so, and what is sent after that is for its next life.
	Send(to yr.Node, add func(dst []byte) []byte)
	// Met reports whether this daemon has ever been linked with a node. If not, nothing has reached it.
	Met(node yr.Node) bool
	// Authority is until when this node may decide about the slots that are at home here
	// by the last map it was given.
	Authority() time.Time
	// SlotsInSync tells the leader that the replicas of these slots, which are at home here
	// by the map of that version, have everything; SlotsAlone that they cannot be reached.
	// Both are repeated until a map shows that they were heard.
	SlotsInSync(version uint64, slots []yr.Slot)
	SlotsAlone(version uint64, slots []yr.Slot)
	// SlotsStalled asks for other replicas, without giving up the present ones before those have everything.
	SlotsStalled(version uint64, slots []yr.Slot)
}

// silence is how long an older map can keep a node's authority alive (master.Silence).
const silence = 5000

// forever is a time that no question outlives.
const forever = 1000 * time.Hour

type role uint8

const (
	roleNone role = iota
	roleReplica
	roleHome
)

// slot is what this node is to one part of the keys.
type slot struct {
	home    *peer // whom to ask; nil: nobody at present
	role    role
	open    bool   // roleHome: it decides
	born    uint64 // map in which the slot began that all the records here belong to; 0: they are not whole
	gather  uint64 // the same while the second level is read, before it opens
	loading bool   // what the second level has of it
	hurried uint64 // the gather for which it was loaded out of turn
	since   uint64 // map in which home or replica changed last
	stopped uint64 // map with which the former home has stopped
	first   uint64 // lower versions of its keys were given out before this daemon opened it

	homeTerm    uint32 // counts how often this node has become the home; a load belongs to one term
	loadDropped bool   // the slot is loading, but the load was of an earlier term

	promisedUntil time.Time // of a replica: it does not take over before (replicalease.go)
	renewsLeases  bool      // of a home: see mayServeSlowWork
	inherited     bool      // the records are those of the previous daemon, which alone knew what requests had taken effect
	unsureUntil   int64     // ms: until then a repeated request may be one of those

	lastHome    uint64 // last map in which this node was the home
	audited     uint64 // map with which its large values were checked last
	countedLost bool   // it was lost, and has not been replicated since
	seconds     slotHolders

	replication             // to the map's replica
	standby     replication // to the previous replica until the new one is in sync: copyWaiting or copyNone
	cursor      uint64      // of copySending

	unconfirmed map[string]bool // of a replica during a copy: keys of objects that it keeps, which the home has not sent yet

	// Of questions of this node: keys that are being asked for, and where; keys that
	// wait for those. Of questions to this node: keys that wait for it to decide.
	flying, parked, queued int32
	toward                 *peer
	order                  requestOrder

	waits           map[string]*keyWait // of a home: requests that wait for the second level; nil if there are none
	paged           pagedOut
	deletedReceipts int64     // the time of the newest receipt that was deleted with its key
	unstored        []receipt // of a home; see noteUnstored

	waiting map[string][]*reader // by key
	holders map[string]holders   // of keys, which need not exist
	latches map[string]*latch

	wrote        uint64 // last question of this node that changes keys of the slot
	leases       map[string]map[*peer]int64
	leasesMost   int   // of leases, when what has run out is taken out
	leasedUntil  int64 // ms: no lease lasts longer
	leasedBefore int64 // the same of leases that a former home made
}

// peer is a node as the others see it.
type peer struct {
	node   yr.Node
	tag    yr.Tag
	life   uint64 // its incarnation in the map
	joined uint64 // map in which this node first saw that incarnation
	epoch  uint64 // counts how often it was lost: what was asked before is not answered
	dead   bool   // the life in the map is over: it is asked nothing

	absentSince       int64  // the cluster time, in ms, of the first map without it; 0 while the map has it
	validFrom         uint64 // its frames with an older map are ignored (outage.go)
	isRestoreResponse bool   // it only collects the response to a RESTORE frame

	// As a replica of slots that are at home here.
	leaseEnd    time.Time // it does not take over before
	leaseAsked  time.Time // when it was last asked for a lease
	restoration restoration
	copies      []byte // items that it is to be told
	sent, acked uint64 // numbers of COPY frames
	waits       []wait
	stuck       []*verdict // wait for a map: a copy that they are about may be lost
	strange     []yr.Slot  // it is to be told everything about
	whole       []whole
	anew        bool // the next frame begins afresh

	gone    bool // it has no life, or another one, in the present map
	stalled bool // it has not answered for a while, and the leader was told
	stalls  int  // periods in a row in which it has acknowledged nothing
	failed  bool // it has missed a copy, or had no memory for it
	watched *deadline
	retry   *deadline // see handleRejection
	handed  bool      // this node has stopped deciding about a slot of which it may not know all yet

	pressed bool     // see press
	early   []parcel // frames with a map that this node does not have yet

	// As a home of slots whose replica is here.
	heard uint64 // number of its last COPY frame
	deaf  bool   // one before that is missing: nothing is acknowledged until it begins afresh
}

// parcel is a frame that came too early.
type parcel struct {
	wire.Header
	body []byte
}

type seats struct {
	slots   *yr.SlotMap
	members []*peer // parallel to slots.Nodes; nil: none, or a former life of this node
	life    uint64  // this node's, in which it may have slots
	until   time.Time
	peers   map[yr.Node]*peer
	known   []*peer          // the same in a fixed order
	tags    map[yr.Tag]*peer // the members

	isMember      bool             // this node is one of the members
	unreachable   map[yr.Tag]int64 // the unreachable nodes, which are no members, and since when this node knows that
	hadOutage     bool             // see the function
	withoutLeader time.Duration    // see timeWithoutLeader
}

func (t *seats) init(self *peer) {
	t.peers, t.known, t.tags = map[yr.Node]*peer{self.node: self}, []*peer{self}, map[yr.Tag]*peer{}
}

func (t *seats) version() uint64 {
	if t.slots == nil {
		return 0
	}
	return t.slots.Version
}

// authority reports whether this node may decide at all.
//
// hot: every key of every request.
func (e *env) authority() bool { return e.cluster == nil || e.clock.Before(e.seats.until) }

// awaitAuthority looks again soon: nobody tells when there is authority.
func (n *Node) awaitAuthority() {
	if n.home.again == nil || n.home.again.pos < 0 {
		n.home.again = n.late.add(n.now+20, func() { n.home.wake = true })
	}
}

func (n *Node) peer(node yr.Node) *peer {
	p := n.seats.peers[node]
	if p == nil {
		p = &peer{node: node, anew: true, deaf: true}
		n.seats.peers[node] = p
		n.seats.known = append(n.seats.known, p)
	}
	return p
}

// Map takes a new slot map. incarnation is that of this node at present: slots that
// the map gives to an earlier life of it are not its own. When it gets another life, all
// other nodes are lost to it first (NodeLost).
func (n *Node) Map(m *yr.SlotMap, incarnation uint64) {
	n.turn()
	t := &n.seats
	if t.life != incarnation {
		n.reborn()
		t.life = incarnation
	} else if m.Version <= t.version() {
		return
	}
	n.replicas.sendConfirmations() // before any slot is handed over
	n.countLostSlots(m)
	if t.slots != nil && hasAcceptedLoss(t.slots, m) {
		n.searches.changed = m.Version // the audit removes the marks of lost values
	}
	before, ended, reset := t.members, n.endedSessions(m), n.resetAfterOutages(m)
	t.slots, t.hadOutage, t.withoutLeader = m, hadOutage(m), timeWithoutLeader(m, n.self.node)
	n.noteUnreachable()
	members := make([]*peer, len(m.Nodes))
	member := false
	t.members = members
	clear(t.tags)
	for _, p := range t.known {
		p.gone, p.leaseEnd = true, time.Time{}
	}
	for i, node := range m.Nodes {
		if node.ID == "" {
			continue
		}
		p := n.peer(node.ID)
		if p.tag = node.Tag; node.Unreachable() || p == n.self && node.Incarnation != incarnation {
			continue
		}
		member = member || p == n.self
		isNew := p.life != node.Incarnation || slices.Contains(reset, p)
		if isNew {
			p.dead, p.joined, n.searches.changed = false, m.Version, m.Version
		}
		p.gone = p.life != 0 && isNew
		p.life = node.Incarnation
		t.tags[p.tag] = p
		members[i] = p
	}
	for _, p := range t.known {
		if p.gone && p.life != 0 && !p.dead && !slices.Contains(members, p) {
			p.dead = true // the news of its death may take longer
			n.asking.askAgain(p)
			n.retrySearches(p)
		}
	}
	for _, p := range reset {
		n.retrySearches(p)
	}
	if !slices.Equal(before, members) {
		n.searches.changed = m.Version
	}
	n.startAudit(0)
	n.updateHolders()
	if t.isMember = member; !member {
		n.leaveAll(members)
	} else {
		n.takeSeats(members)
		n.resumeSlots()
	}
	n.relieveSeconds()
	n.finishGroupRequests()
	for _, tag := range ended {
		n.releaseAll(tag)
	}
	n.asking.wake, n.home.wake = true, true
	n.settle()
	n.openParcels()
	n.forgetDeparted()
}

func seated(members []*peer, i uint16) *peer {
	if int(i) >= len(members) {
		return nil
	}
	return members[i]
}

// leaveAll is for a node that is not, or not yet, one of the map's: it keeps what it
// has, because its next life may be asked for it.
func (n *Node) leaveAll(members []*peer) {
	for i := range n.slots {
		s := &n.slots[i]
		n.stop(yr.Slot(i))
		s.role, s.home = roleNone, seated(members, n.seats.slots.Home[i])
	}
}

// takeSeats makes this node what the map says that it is to each slot.
func (n *Node) takeSeats(members []*peer) {
	m := n.seats.slots
	stopped, recallEnds := map[*peer][]byte{}, n.leases.recallEnds()
	for i := range n.slots {
		at, s := yr.Slot(i), &n.slots[i]
		home, replica := seated(members, m.Home[i]), seated(members, m.Replica[i])
		former := s.home
		s.home = home
		switch n.self {
		case home:
			n.takeHome(s, at, replica, former)
		case replica, seated(members, m.Standby(i)):
			n.stop(at)
			s.role = roleReplica
			s.endGathering()
			if m.Sync[i] == yr.SlotHandingOver && home != nil && s.since != m.Since[i] {
				if end, recalling := recallEnds[at]; recalling {
					n.reportStoppedAt(end, home, at)
				} else {
					stopped[home] = n.appendStopped(stopped[home], at)
				}
			}
		default:
			n.stop(at)
			s.endGathering()
			if s.role = roleNone; s.born != 0 {
				n.records.clear(at)
			}
		}
		s.since = m.Since[i]
	}
	n.then(n.openGathered)
	n.replicas.flushCopies() // they come before the news that this node has stopped
	for _, p := range n.seats.known {
		if items := stopped[p]; items != nil {
			n.sendStopped(p, m.Version, items)
		}
		n.continueRestore(p)
	}
}

// takeHome makes this node the home of a slot, or changes its replica. former is the home in this node's previous map.
func (n *Node) takeHome(s *slot, at yr.Slot, replica, former *peer) {
	m := n.seats.slots
	changed := s.since != m.Since[at]
	s.lastHome = m.Version
	if s.role != roleHome {
		s.role, s.open = roleHome, false
		s.homeTerm, s.loadDropped = s.homeTerm+1, s.loading
		s.order.becomeHome(m.Since[at])
	}
	if s.open && s.born == m.Born[at] {
		if changed {
			n.accompany(s, at, replica)
		}
		return
	}
	if m.Sync[at] == yr.SlotRestoring && replica != nil {
		if s.replica = replica; changed {
			replica.restoration.slots = append(replica.restoration.slots, at)
		}
		return
	}
	if s.gather == m.Born[at] {
		if s.loadDropped { // this node was no member for a while
			n.load(at)
		}
		return
	}
	if s.born != m.Born[at] {
		n.stop(at)
		n.records.clear(at)
		s.gather = m.Born[at]
		if n.secondLevel != nil {
			n.load(at)
		}
		return
	}
	handing := m.Sync[at] == yr.SlotHandingOver && replica != nil
	if handing && s.stopped < m.Since[at] {
		if s.replica = replica; changed {
			wait := max(silence, m.At(m.Replica[at]).Timeouts.Unreachable.Milliseconds())
			n.late.add(n.now+wait, func() { n.takeOver(at, m.Since[at]) })
		}
		return
	}
	if left := n.promiseLeft(s); !handing && left > -leaseTime*time.Millisecond {
		s.replica = replica
		s.leaseBefore(n.now + left.Milliseconds() + leaseTime)
		n.late.add(n.now+left.Milliseconds()+2, func() { n.takeOver(at, m.Since[at]) }) // both terms are rounded down
		return
	}
	n.open(at)
	if handing {
		n.join(s, at, replica)
		return
	}
	// No handover has reported the former home's leases. They have run out if that node was declared dead.
	if declaredDead := former != nil && !slices.Contains(n.seats.members, former); !declaredDead && len(m.Nodes) > 1 {
		s.leaseBefore(n.now + leaseTime)
	}
	n.accompany(s, at, replica)
}

// endGathering is for a slot that has opened, or has gone to another home.
func (s *slot) endGathering() { s.gather, s.hurried, s.loading, s.loadDropped = 0, 0, false, false }

// openGathered opens the slots that begin anew and need nothing more from the second level.
func (n *Node) openGathered() {
	for i := range n.slots {
		n.openBorn(yr.Slot(i))
	}
}

func (n *Node) openBorn(at yr.Slot) {
	s := &n.slots[at]
	if s.gather == 0 || s.role != roleHome || s.open || s.loading {
		return
	}
	_ = n.records.mark(at, s.gather) // without it the slot begins anew after a crash
	n.open(at)
	if n.cluster != nil {
		n.accompany(s, at, seated(n.seats.members, n.seats.slots.Replica[at]))
	}
}

// accompany gives a slot that is at home here another replica, which has nothing yet.
func (n *Node) accompany(s *slot, at yr.Slot, replica *peer) {
	m, before := n.seats.slots, s.awaiting(replica)
	if before != nil && m.Sync[at] != yr.SlotCopying { // the leader has heard the report, or has canceled the copy
		s.replication, s.standby = *before, replication{}
		return
	}
	if replica != nil && m.Sync[at] != yr.SlotCopying {
		// The leader relies on a copy that may differ from this node's, so answers wait for another replica or map.
		s.replication, s.standby = replication{replica, copyWaiting, never}, replication{}
		replica.stalled = true
		n.cluster.SlotsStalled(m.Version, []yr.Slot{at})
		return
	}
	switch standby := seated(n.seats.members, m.Standby(int(at))); {
	case standby == nil:
		s.standby = replication{}
	case s.awaiting(standby) != nil:
		s.standby = *s.awaiting(standby)
	default: // the leader relies on a copy that this node has not kept up to date, so answers wait for another map
		s.standby = replication{standby, copyWaiting, never}
	}
	s.replica, s.copying, s.changed = replica, copyNone, 0
	if replica != nil {
		replica.strange = append(replica.strange, at)
		n.then(func() { n.replicas.introduce(replica) })
	}
}

// open begins to decide about a slot.
func (n *Node) open(at yr.Slot) {
	s := &n.slots[at]
	if s.inherited || s.gather != 0 {
		n.assumeDeletedReceipts(s)
	}
	s.open, s.unconfirmed, s.unstored = true, nil, nil
	s.endGathering()
	if s.inherited {
		s.inherited, s.unsureUntil = false, n.now+Patience.Milliseconds()
	}
	n.records.each(at, func(key []byte, r *Record) {
		n.records.version = max(n.records.version, r.Version)
		if r.Expires != 0 {
			n.home.timers.arm(at, key, r.Expires)
		}
		if r.Flags&twoHolders != 0 {
			n.checkHoldersOf(at)
		}
		if isReplicated(r.Mode) && !n.isRecorded(key, at) {
			n.recordRestored(key)
		}
		if len(r.Extra) > 0 {
			n.embrace(askHold, key, r.Extra) // the home of a nested key may have forgotten it
		}
		if r.Flags&hasLateSaves != 0 && n.secondLevel != nil {
			if l := n.expectSave(at, key, unknownSave); r.Expires == tombstoneExpiry && n.secondLevel.MayStoreTombstone(key) {
				l.tombstone = r.Version
			}
		}
		if r.Flags&saved == 0 && r.Object.IsZero() && n.durable(r.Mode) { // who was to save it may be gone
			own, name := ownRecord(r), bytes.Clone(key)
			n.expectSave(at, key, unknownSave)
			n.then(func() {
				n.asking.countSaving(name, 1)
				n.asking.saveBack(name, &own, saveTries)
			})
		}
	})
	s.first = n.records.nextVersion()
	if !s.paged.isEmpty() {
		n.startSweeping()
	}
	n.startAudit(0)
	if n.cluster != nil {
		n.releaseOf(at, n.isDead)
	}
	n.replicas.promise.forget()
	n.home.wake = true
}

// stop ends deciding about a slot. Whoever waits here is to ask the next home.
func (n *Node) stop(at yr.Slot) {
	s := &n.slots[at]
	if !s.open {
		return
	}
	for _, r := range s.replications() {
		if p := r.replica; r.copying == copyWaiting {
			p.handed = p.handed || len(p.waits)+len(p.stuck) > 0
		}
		*r = replication{}
	}
	s.open, s.order.returned = false, true
	s.paged.scan, s.paged.nextExpiry = nil, 0
	n.returnWaiting(s)
	for _, key := range inOrder(s.waiting) {
		for _, r := range s.waiting[key] {
			if r.missing > 0 {
				n.late.remove(r.limit)
				r.missing = 0
				n.returned(r.asked, false)
			}
		}
	}
	s.waiting = nil
	for _, key := range inOrder(s.latches) {
		l := s.latches[key]
		for _, w := range l.queue {
			n.late.remove(w.limit)
			n.returned(w.asked, false)
		}
		if l.queue = nil; len(l.granted) == 0 {
			delete(s.latches, key)
		}
	}
}

// inOrder are the keys of a map in an order that does not change from run to run.
func inOrder[V any](m map[string]V) []string {
	if len(m) == 0 { // as for most slots; the iterator would allocate
		return nil
	}
	return slices.Sorted(maps.Keys(m))
}

// markKey is the key of the record that says in which map a slot began. It is no key
// that anybody can use.
var markKey = []byte{0}

// reborn is for a node that was given up and has another life: others may decide by now
// about what was at home here.
func (n *Node) reborn() {
	for i := range n.slots {
		n.stop(yr.Slot(i))
		n.slots[i].role = roleNone
	}
	for _, p := range n.seats.known {
		if p != n.self {
			n.replicas.disappoint(p)
		}
	}
}

// relieveSeconds ends the waits for those who are in nobody's way any more: dead, or
// out of reach so that their homes go on alone.
//
// Where this node has stopped deciding, its replica may decide without having heard the
// last of it. Then only the replica's word counts, however long it takes; if it is gone,
// the next home is asked.
func (n *Node) relieveSeconds() {
	needed := n.awaitedReplicas()
	for _, p := range n.seats.known {
		if needed[p] || !p.gone && (!p.stalled || p.handed) {
			continue
		}
		if p.handed {
			n.replicas.disappoint(p)
		}
		n.replicas.relieve(p)
	}
}

// awaitedReplicas returns the nodes for which the responses about any slot wait.
func (n *Node) awaitedReplicas() map[*peer]bool {
	awaited := make(map[*peer]bool)
	for i := range n.slots {
		for _, r := range n.slots[i].replications() {
			if r.copying == copyWaiting {
				awaited[r.replica] = true
			}
		}
	}
	return awaited
}

// NodeLost is told that the life of a node, or of its daemon, has ended: what was
// sent to it and not answered is lost, and so is what it knew of this node. dead: it
// has no other life, and its sessions are gone too.
func (n *Node) NodeLost(node yr.Node, dead bool) {
	n.turn()
	p := n.peer(node)
	p.early = nil
	n.lose(p)
	if p.dead = dead; dead && p.tag != (yr.Tag{}) {
		n.releaseAll(p.tag)
	}
	n.retrySearches(p)
	n.settle()
}

func (n *Node) lose(p *peer) {
	p.epoch++
	p.deaf = true
	for key, l := range n.hot.bindings {
		if l.from == p {
			delete(n.hot.bindings, key)
		}
	}
	n.asking.askAgain(p)
	p.copies = nil
	n.replicas.introduceAgain(p)
}
