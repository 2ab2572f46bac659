package streams_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/streams"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
	"yr/stream"
)

// A lab is nodes in one goroutine: what they say to each other, and what they ask the
// registry, happens when settle is called, in order.
type lab struct {
	t         *testing.T
	now       time.Time
	nodes     map[yr.Node]*node
	names     map[string][]byte
	records   faultyRecords
	queued    []event
	gone      map[yr.Node]bool
	meanwhile func(asking *node) // what happens while a node asks the registry
}

// event is what will happen at a node, in the order in which it was begun.
type event struct {
	at  *node
	run func()
}

func newLab(t *testing.T, names ...yr.Node) (*lab, []*node) {
	l := &lab{t: t, now: time.Unix(1, 0), nodes: map[yr.Node]*node{}, names: map[string][]byte{}, gone: map[yr.Node]bool{}}
	var list []*node
	for i, name := range names {
		n := &node{l: l, name: name, tag: yr.Tag{'a' + byte(i), 'a', 'a'}, memory: map[uint32][]byte{}, room: 1 << 30}
		n.links = map[yr.Node]*link{}
		n.Node = streams.New(streams.Options{Host: n, Registry: registry{l, n}, Records: &l.records, Node: name, Tag: n.tag})
		l.nodes[name] = n
		list = append(list, n)
	}
	return l, list
}

// settle lets everything happen that was begun.
func (l *lab) settle() {
	l.t.Helper()
	for l.step(0) {
	}
	for _, n := range l.nodes {
		require.NoError(l.t, n.Check())
	}
}

// pass lets time pass.
func (l *lab) pass(d time.Duration) {
	l.t.Helper()
	l.now = l.now.Add(d)
	for _, name := range slices.Sorted(maps.Keys(l.nodes)) {
		l.nodes[name].Tick()
	}
	l.settle()
}

// step has the next thing happen at the k-th of the nodes for which there is one; false:
// there is none.
func (l *lab) step(k int) bool {
	var ready []int
	for i, e := range l.queued {
		if !e.at.still && !slices.ContainsFunc(ready, func(j int) bool { return l.queued[j].at == e.at }) {
			ready = append(ready, i)
		}
	}
	if len(ready) == 0 {
		return false
	}
	i := ready[k%len(ready)]
	e := l.queued[i]
	l.queued = slices.Delete(l.queued, i, i+1)
	e.run()
	return true
}

// registry is the one of the lab, as a node asks it.
type registry struct {
	l *lab
	n *node
}

// asked lets other things happen before the answer. Who is given up claims nothing.
func (r registry) asked(claims bool) error {
	if r.l.meanwhile != nil {
		r.l.meanwhile(r.n)
	}
	if claims && r.l.gone[r.n.name] {
		return yr.E("claim", yr.Communication, "node %s was declared dead", r.n.name)
	}
	return nil
}

func (r registry) Claim(_ context.Context, t yr.Tenant, space, name string, record []byte) (existing []byte, claimed bool, err error) {
	if err := r.asked(true); err != nil {
		return nil, false, err
	}
	key := fmt.Sprint(t, space, name)
	if old := r.l.names[key]; old != nil {
		return old, false, nil
	}
	r.l.names[key] = record
	return nil, true, nil
}

func (r registry) Replace(_ context.Context, t yr.Tenant, space, name string, old, record []byte) (bool, error) {
	if err := r.asked(true); err != nil {
		return false, err
	}
	key := fmt.Sprint(t, space, name)
	same := string(r.l.names[key]) == string(old)
	if same {
		r.l.names[key] = record
	}
	return same, nil
}

func (r registry) Find(_ context.Context, t yr.Tenant, space, name string) ([]byte, bool, error) {
	_ = r.asked(false)
	old := r.l.names[fmt.Sprint(t, space, name)]
	return old, old != nil, nil
}

func (r registry) Drop(_ context.Context, t yr.Tenant, space, name string, record []byte) error {
	_ = r.asked(false)
	if key := fmt.Sprint(t, space, name); string(r.l.names[key]) == string(record) {
		delete(r.l.names, key)
	}
	return nil
}

func (r registry) Gone(_ context.Context, _ yr.Node, tag yr.Tag) bool {
	gone := false
	for name, n := range r.l.nodes {
		gone = gone || n.tag == tag && r.l.gone[name]
	}
	_ = r.asked(false)
	return gone
}

// node is a Node with its memory and its links.
type node struct {
	*streams.Node
	l      *lab
	name   yr.Node
	tag    yr.Tag
	links  map[yr.Node]*link
	memory map[uint32][]byte // by segment
	last   uint32
	room   uint64
	still  bool // nothing happens there
	life   int
}

func (n *node) Now() time.Time   { return n.l.now }
func (n *node) By(time.Time)     {}
func (n *node) Capacity() uint64 { return 1 << 30 }

func (n *node) Background(_ yr.Tenant, f func(context.Context) func()) {
	n.l.queued = append(n.l.queued, event{n, func() {
		if then := f(n.l.t.Context()); then != nil {
			then()
		}
	}})
}

func (n *node) Go(f func(context.Context) func()) {
	n.Post(func() { n.Post(f(n.l.t.Context())) })
}

func (n *node) Post(f func()) { n.l.queued = append(n.l.queued, event{n, f}) }

func (n *node) Page(_ store.Payer, size uint64) (stream.Page, error) {
	if size > n.room {
		return stream.Page{}, yr.E("page", yr.StoreFull, "it is full")
	}
	n.room -= size
	n.last++
	n.memory[n.last] = make([]byte, size)
	return stream.Page{Place: yr.Place{Segment: n.last, Length: size}, Bytes: n.memory[n.last]}, nil
}

func (n *node) Free(p yr.Place) {
	page := n.memory[p.Segment]
	require.NotNil(n.l.t, page, "memory is given back that was not taken")
	n.room += uint64(len(page))
	delete(n.memory, p.Segment)
}

func (n *node) Publish(yr.ID, yr.Place) error { return nil }
func (n *node) Read(p yr.Place) ([]byte, error) {
	return n.memory[p.Segment][p.Offset:][:p.Length], nil
}

func (n *node) Reach(tag yr.Tag, then func(*streams.Peer, error)) {
	for _, other := range n.l.nodes {
		if other.tag == tag && !n.l.gone[other.name] {
			then(n.link(other).peer, nil)
			return
		}
	}
	then(nil, yr.E("reach", yr.ObjectNotFound, "nobody has tag %s", tag))
}

// link leads from one node to another.
type link struct {
	from, to *node
	peer     *streams.Peer // the other one, as from knows it
	answers  map[uint64]func(wire.Header, []byte, error)
	corr     uint64
}

func (n *node) link(to *node) *link {
	k := n.links[to.name]
	if k == nil {
		k = &link{from: n, to: to, answers: map[uint64]func(wire.Header, []byte, error){}}
		k.peer = n.NewPeer(to.name, to.tag.NewID(), k)
		n.links[to.name] = k
	}
	return k
}

func (k *link) Expect(answer func(wire.Header, []byte, error)) uint64 {
	k.corr++
	k.answers[k.corr] = answer
	return k.corr
}

func (k *link) Send(frame []byte) {
	if k.from.links[k.to.name] != k { // the link has ended
		return
	}
	frame = append([]byte(nil), frame...)
	l, from, to := k.from.l, k.from.life, k.to.life
	if l.gone[k.to.name] {
		to++ // it waits for the next life
	}
	l.queued = append(l.queued, event{k.to, func() {
		if l.gone[k.from.name] || l.gone[k.to.name] || from != k.from.life || to != k.to.life {
			return
		}
		back := k.to.link(k.from)
		h, body, _, err := wire.Next(frame)
		require.NoError(l.t, err)
		if h.Type == wire.StreamDone || h.Type == wire.StreamBlocks {
			answer := back.answers[h.Corr]
			delete(back.answers, h.Corr)
			answer(h, body, nil)
			return
		}
		require.NoError(l.t, back.peer.Frame(h, body))
	}})
}

// lose has a node given up, and the others hear of it.
func (l *lab) lose(dead *node) {
	l.giveUp(dead)
	l.settle()
}

func (l *lab) giveUp(dead *node) {
	l.gone[dead.name] = true
	for _, name := range slices.Sorted(maps.Keys(l.nodes)) {
		if n := l.nodes[name]; n != dead {
			n.parted(dead)
		}
	}
}

// parted ends all that a node had to do with another one.
func (n *node) parted(other *node) {
	k := n.links[other.name]
	if k == nil {
		return
	}
	delete(n.links, other.name)
	k.peer.Lost("node " + string(other.name) + " was lost")
	for _, corr := range slices.Sorted(maps.Keys(k.answers)) {
		answer := k.answers[corr]
		delete(k.answers, corr)
		answer(wire.Header{}, nil, yr.E("node", yr.Communication, "node %s was lost", other.name))
	}
}

// goOn has a node that stood still go on as if nothing had been. If it was given up it
// hears of that, and has another life.
func (l *lab) goOn(n *node) {
	n.still = false
	if !l.gone[n.name] {
		return
	}
	l.gone[n.name] = false
	n.life++
	for _, name := range slices.Sorted(maps.Keys(l.nodes)) {
		if other := l.nodes[name]; other != n {
			n.parted(other)
		}
	}
	n.Reborn()
}

// session is a program on a node.
type session struct {
	n       *node
	client  *streams.Client
	corr    uint64
	answers map[uint64]answer
	lost    map[uint32]error
}

type answer struct {
	h    wire.Header
	body []byte
}

func (n *node) session() *session {
	s := &session{n: n, answers: map[uint64]answer{}, lost: map[uint32]error{}}
	s.client = n.NewClient(s, n.tag.NewID(), "t")
	return s
}

func (s *session) Send(frame []byte) {
	h, body, _, err := wire.Next(append([]byte(nil), frame...))
	require.NoError(s.n.l.t, err)
	switch h.Type {
	case wire.StreamLost:
		number, cause, err := wire.DecodeStreamLost(body)
		require.NoError(s.n.l.t, err)
		s.lost[number] = cause
	case wire.StreamDone, wire.StreamElements:
		s.answers[h.Corr] = answer{h, body}
	}
}

// say has the session send a frame; an answer will come under the number that it returns.
func (s *session) say(add func(corr uint64) []byte) uint64 {
	s.corr++
	h, body, _, err := wire.Next(add(s.corr))
	require.NoError(s.n.l.t, err)
	require.NoError(s.n.l.t, s.client.Frame(h, body))
	return s.corr
}

// done is how a question ended.
func (s *session) done(corr uint64) error {
	s.n.l.t.Helper()
	s.n.l.settle()
	a, ok := s.answers[corr]
	require.True(s.n.l.t, ok, "the question has no answer")
	require.Equal(s.n.l.t, wire.StreamDone, a.h.Type)
	_, err := wire.DecodeStreamDone(a.body)
	return err
}

func (s *session) open(e wire.Endpoint) error {
	return s.done(s.say(func(corr uint64) []byte { return wire.AppendStreamOpen(nil, corr, &e) }))
}

func (s *session) produce(number uint32, name string, durable bool) error {
	return s.open(wire.Endpoint{Number: number, Stream: []byte(name), Page: 4096, Max: 1 << 20, Durable: durable})
}

func (s *session) subscribe(number uint32, name string) error {
	return s.open(wire.Endpoint{Number: number, Consumer: true, Stream: []byte(name), Name: []byte(s.n.name)})
}

func (s *session) send(number uint32, position uint64, elements ...string) {
	var list [][]byte
	for _, e := range elements {
		list = append(list, []byte(e))
	}
	s.say(func(uint64) []byte {
		return wire.AppendStreamSend(nil, number, position, wire.AppendBlock(nil, list...))
	})
	s.n.l.settle()
}

func (s *session) receive(number uint32, timeout time.Duration) uint64 {
	q := wire.Receive{Number: number, Least: 1, Most: 100, Timeout: uint32(timeout.Milliseconds())} //nolint:gosec // an hour at most
	corr := s.say(func(corr uint64) []byte { return wire.AppendStreamReceive(nil, corr, q) })
	s.n.l.settle()
	return corr
}

func (s *session) close(number uint32) error {
	return s.done(s.say(func(corr uint64) []byte { return wire.AppendStreamClose(nil, corr, number, false) }))
}

// elements reads an answer as a program would.
func (s *session) elements(corr uint64) (list []string) {
	s.n.l.t.Helper()
	a, ok := s.answers[corr]
	require.True(s.n.l.t, ok, "no elements came")
	require.Equal(s.n.l.t, wire.StreamElements, a.h.Type)
	e, err := wire.DecodeStreamElements(a.body)
	require.NoError(s.n.l.t, err)
	for _, r := range e.Ranges {
		b, err := s.n.Read(r.Place)
		require.NoError(s.n.l.t, err)
		for len(b) > 0 {
			var block wire.Block
			block, b, err = wire.NextBlock(b)
			require.NoError(s.n.l.t, err)
			block.Each(func(_ int, e []byte) bool { list = append(list, string(e)); return true })
		}
	}
	return list
}

func streamKey(name string) stream.Key { return stream.Key{Tenant: "t", Name: name} }
