// Package keys decides what each key of the data system is bound to.
//
// It is a state machine without I/O: it is called under the data system's lock, never
// blocks, reads the clock from its Host, and has its effects through it. A key is
// (tenant, name); it is bound to a small value, or to an object whose bytes lie in
// the memory of some node. Moving those bytes is not this package's business.
//
// Slices in answers are good until the callback returns; slices in questions are
// copied before the call returns if they are needed longer. DESIGN.md tells why it
// is like this.
package keys

import (
	"cmp"
	"strings"
	"time"

	"yr/pkg/quota"
	"yr/pkg/share"
	"yr/pkg/suspend"
	"yr/pkg/yr"
)

// Binding is what a key stands for: small bytes, or the object that has them.
type Binding struct {
	Value   []byte // nil if Object is set
	Object  yr.ID
	Size    uint64
	Version uint64 // grows with each write of the key; ignored in a Write
	Stored  bool   // neither Value nor Object: only the second level has the value
}

// Write binds one key.
type Write struct {
	Key []byte
	Binding
	Nested [][]byte // keys that live at least as long as this one
}

// Set binds keys, each on its own: some may fail. Every Object in it belongs to
// the state machine from now on: those that are not bound in the end are dropped
// (Host.Drop), unless ModeSource says otherwise.
type Set struct {
	Tenant      yr.Tenant
	Session     yr.ID
	Mode        yr.WriteMode
	ModeSource  ModeSource
	Existence   yr.Existence
	Consistency yr.Consistency
	Disk        bool // the bytes belong on disk rather than in memory
	Seal        bool // the last write that these keys take
	TTL         time.Duration
	Deadline    time.Time // zero: Patience from now
	Caller      Caller    // may be nil
	Writes      []Write

	MayStayAlone bool // SetWithSecondHolder: while there is no other node, a replicated value is bound with one copy

	generation uint64 // of the second copies (holders.go); 0: there are none
}

// Caller is whoever waits for a change.
type Caller interface {
	// GaveUp reports whether it has stopped waiting. What is not sent to a home by then fails with a timeout.
	GaveUp() bool
}

func gaveUp(c Caller) bool { return c != nil && c.GaveUp() }

// Get reads keys.
type Get struct {
	Tenant   yr.Tenant
	Session  yr.ID
	Keys     [][]byte
	Deadline time.Time // wait for missing keys until then; zero: do not wait
}

// Found is the answer for one key of a Get: a binding, or why there is none.
type Found struct {
	Binding
	Code yr.Code

	expires int64 // ms, 0: never
}

// What a Names question is about; the numbers are those of the KEY_NAMES frame.
type What uint8

// The questions.
const (
	Delete     What = 1
	Exist      What = 2 // answers the size of those that exist
	Expire     What = 3
	Refer      What = 4 // the session takes a global reference
	Unrefer    What = 5
	References What = 6 // answers how many sessions refer to each that has any
	Evict      What = 7 // memory is short: values that may go do; the others are yr.ResourceNotEnough
	Lost       What = 8 // the bytes of these Versions are gone from memory: the keys have what the second level has, or end
)

// Names is a question about keys that needs no values.
type Names struct {
	What     What
	Tenant   yr.Tenant
	Session  yr.ID
	Keys     [][]byte
	Versions []uint64      // Delete, Lost: only those still at that version; nil: all
	TTL      time.Duration // Expire
	Deadline time.Time     // zero: Patience from now
	Caller   Caller        // Delete, Expire; may be nil
}

// Outcome is what became of one key of a Set or Names: a failure, or a number
// that was asked for. Keys without an Outcome succeeded and have no number.
type Outcome struct {
	Index  int // in the question
	Code   yr.Code
	Number uint64
}

// Patience is how long a home may stay silent, if the question has no deadline. A
// home that dies is replaced before that.
const Patience = 10 * time.Second

// Host is what the state machine needs of its node.
type Host interface {
	Now() time.Time
	// Drop lets go of an object of this node: no key is bound to it any more.
	Drop(object yr.ID)
}

// Options configure a Node.
type Options struct {
	Host        Host
	Table       Table       // nil: a map that dies with the process
	SecondLevel SecondLevel // nil: there is no second level
	Cluster     Cluster     // nil: this node is alone, and home of all keys
	Groups      Groups      // for a Cluster with replicated keys
	Values      Values      // nil: there are no copies of large values
	Node        yr.Node     // who this is; for a Cluster
	Tag         yr.Tag

	Shares *share.Shares // may be nil
	// MayGrow reports whether the tenant of a key has room for its record. It may be nil.
	MayGrow func(key []byte, isLarge bool) bool

	// ClusterTime converts a result of Host.Now to the time by which keys expire. nil: this node's monotonic clock.
	ClusterTime func(now time.Time) time.Time
	// Suspended tells how long the machine has been suspended, which Host.Now does not count. nil: never.
	Suspended suspend.Counter
}

// Node is what one node knows and decides about keys: those that are at home here,
// those that it has a copy of, and the questions that it has asked others.
//
// Node itself acts as the home of keys and follows the slot map. Each of its parts uses only the parts listed before it.
type Node struct {
	env
	records  records
	replicas replicator
	leases   lessor
	hot      hot
	asking   asking

	home     homeState
	settling bool
	mayGrow  func(key []byte, isLarge bool) bool

	values      Values
	searches    searchState
	holders     holderState
	groups      groupState
	losses      yr.KeyLosses
	persisted   *Persisted // nil once this node has been a member
	countsSlots bool       // see countLostSlots
}

// env is what all parts of a Node share: its surroundings, the time, the slots, and deferred work.
type env struct {
	host        Host
	secondLevel SecondLevel
	cluster     Cluster
	clusterTime func(now time.Time) time.Time
	suspension  suspension

	started time.Time // when this Node was made
	clock   time.Time // of the current call
	now     int64     // of the current call on the monotonic clock (see millis), for timeouts and leases
	wall    int64     // of the current call in Unix milliseconds of the cluster time, only for Record.Expires
	slots   []slot
	seats   seats
	self    *peer
	late    deadlines
	ready   []func() // to be called when the state is whole again
	full    []byte   // scratch: an internal name
}

// New returns a Node. One with a Cluster decides about nothing until it has a slot
// map and authority.
func New(opt Options) *Node {
	if opt.Table == nil {
		opt.Table = NewMemory()
	}
	n := &Node{env: env{host: opt.Host, secondLevel: opt.SecondLevel, cluster: opt.Cluster, slots: make([]slot, yr.Slots)}}
	n.clusterTime, n.suspension.counter = opt.ClusterTime, opt.Suspended
	n.self = &peer{node: opt.Node, tag: opt.Tag}
	n.records = records{env: &n.env, table: opt.Table}
	n.replicas = replicator{env: &n.env, records: &n.records, once: once{}, origins: map[yr.ID]yr.ID{}}
	n.leases = lessor{env: &n.env, replicas: &n.replicas, recalls: map[string]*recall{}, byNumber: map[uint64]*recall{}}
	n.hot = hot{env: &n.env, bindings: map[string]leasedBinding{}}
	n.asking = asking{
		env: &n.env, records: &n.records, hot: &n.hot, admit: n.admit, settle: n.settle,
		open: map[uint64]bool{}, parts: map[uint64]*part{}, sessions: map[yr.ID]*session{}, saves: map[string]int{},
		returned: map[*question][]yr.ID{},
	}
	n.mayGrow, n.asking.writeBacks = opt.MayGrow, opt.Shares.Meter(quota.WriteBacks, share.Fixed(maxSaving))
	n.values, n.searches.requests = opt.Values, map[uint64]*searchRequest{}
	n.holders = holderState{
		avoidUntil: map[*peer]int64{}, requests: map[uint64]*copyRequest{}, writes: map[*holderWrite]bool{},
	}
	n.groups = groupState{leader: opt.Groups, restored: map[yr.KeyGroup]bool{}}
	n.home.init()
	n.seats.init(n.self)
	n.started, n.seats.isMember = n.host.Now(), n.cluster == nil
	n.turn()
	n.asking.order = uint64(n.now) << 20 //nolint:gosec // after 1970
	n.asking.settled, n.holders.lastRequest = n.asking.order, n.asking.order
	for i := range n.slots {
		at, s := yr.Slot(i), &n.slots[i]
		if r, ok := opt.Table.Get(at, markKey); ok {
			s.born, s.inherited, n.countsSlots = r.Version, true, true
			s.paged.incomplete = r.Flags&hasPagedOut != 0
		}
		if n.cluster != nil {
			continue
		}
		if s.home, s.role = n.self, roleHome; n.secondLevel == nil || s.born != 0 {
			n.open(at)
			continue
		}
		s.gather = 1
		n.load(at)
	}
	n.settle()
	return n
}

// cleaning is how many bytes are written between two cleanings of the table.
const cleaning = 64 << 10

// turn notes the time at the beginning of a call.
func (e *env) turn() {
	e.clock = e.host.Now()
	e.now = e.millis(e.clock)
	e.wall = e.now
	e.suspension.notice(e.clock, e.now)
	if e.clusterTime != nil {
		e.wall = e.clusterTime(e.clock).UnixMilli()
	}
	if e.cluster != nil {
		e.seats.until = e.cluster.Authority()
	}
}

// millis converts a time to the scale of now, which begins at the daemon's Unix time and ignores later steps of the wall clock.
func (e *env) millis(t time.Time) int64 { return e.started.Add(t.Sub(e.started)).UnixMilli() }

// settle ends a call: whatever it led to on this node happens now.
func (n *Node) settle() {
	if n.settling {
		return // further up in the same call
	}
	n.settling = true
	for {
		switch {
		case len(n.ready) > 0:
			f := n.ready[0]
			n.ready = n.ready[1:]
			f()
		case n.home.wake:
			n.home.wake = false
			n.admitQueued()
		case n.asking.wake:
			n.asking.wake = false
			n.asking.routeParked()
		default:
			n.ready = nil
			n.replicas.flushCopies()
			if n.records.written > cleaning {
				n.records.table.Step(2 * n.records.written)
				n.records.written = 0
			}
			n.settling = false
			return
		}
	}
}

// then calls f when the state is whole again.
func (e *env) then(f func()) { e.ready = append(e.ready, f) }

// key is the internal name of a tenant's key, good until the next call of it, and
// where it belongs.
//
// hot: every key of every request.
func (e *env) key(tenant yr.Tenant, key []byte) ([]byte, yr.Slot) {
	if tenant != "" && tenant != yr.DefaultTenant {
		e.full = append(append(append(e.full[:0], tenant...), '$'), key...)
		key = e.full
	}
	return key, yr.SlotOf("", key)
}

// Tick does what is due by now: keys expire, questions end. It returns when it
// wants to be called next; 0: no need.
func (n *Node) Tick() time.Duration {
	n.turn()
	n.expire()
	n.late.run(n.now)
	n.settle()
	next := n.late.next()
	if t := n.home.timers.next(); t != 0 {
		expiry := n.now + max(t-n.wall, 0)
		next = min(cmp.Or(next, expiry), expiry)
	}
	if next == 0 {
		return 0
	}
	return time.Duration(max(next-n.now, 1)) * time.Millisecond
}

// Explain is what a failure of a key means, in words.
func Explain(op string, key []byte, code yr.Code) error {
	text := "it failed"
	switch code { //nolint:exhaustive // the others are explained where they arise
	case yr.ObjectNotFound:
		text = "no such key: it was never set, was deleted, or has expired"
	case yr.ParamInvalid:
		text = "it exists, and keeps its write mode, consistency and cache type until it is deleted: " +
			"give the same as its first write; or it stands twice in one request"
		if err := yr.CheckKey(key); err != nil {
			return yr.Wrap(op, code, err)
		}
	case yr.KeyLost:
		text = "replicated keys with such names may be lost, because their nodes have stopped or failed; " +
			"set the key again, or let the lost keys count as missing with `yr ds accept-loss`"
	case yr.AlreadySealed:
		text = "it is sealed: it can be read and deleted, not written"
	case yr.SelfNested:
		text = "a key cannot be nested in itself"
	case yr.Internal:
		text = "the keys nested in it belong to it until it is deleted; name the same ones, or none"
	case yr.StoreFull:
		text = "there is no memory left for it; delete keys, or give the node more"
	case yr.DiskFull, yr.DiskFailed, yr.Unauthorized:
		text = "the second level is full, damaged or out of reach; see `yr health`"
	case yr.DeadlineExceeded:
		text = "the node that decides about it did not answer in time; a write may have happened or not"
	case yr.Unavailable:
		text = yr.UnavailableReason()
	case yr.Communication:
		text = "the node that decided about it was replaced meanwhile; a write may have happened or not"
	}
	return yr.E(strings.TrimSpace(op+" "+string(key[:min(len(key), 64)])), code, "%s", text)
}

func (w What) String() string {
	switch w {
	case Delete:
		return "delete"
	case Exist:
		return "exist"
	case Expire:
		return "expire"
	case Refer:
		return "refer to"
	case Unrefer:
		return "stop referring to"
	case References:
		return "count references to"
	case Evict:
		return "evict"
	case Lost:
		return "give up"
	}
	return "ask about"
}
