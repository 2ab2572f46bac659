// Package peers owns a node's links to other nodes: the handshake, open requests, and the resync after a restart.
//
// When a peer's daemon is restarted, its processes and memory survive but its state does not. The peer is then
// suspended and frames for it are buffered. If its new daemon is recovering, this node sends it a resync: everything
// that the two share. Otherwise the peer counts as lost. All methods need the loop's lock.
package peers

import (
	"context"
	"iter"
	"maps"
	"slices"
	"time"

	"yr/agent/loop"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Cluster finds other nodes. Only Locate may block.
type Cluster interface {
	// Link returns the connection to a node, and opens it if necessary.
	Link(node yr.Node) Link
	// Tagged returns the node with a tag, if it is known without the leader.
	Tagged(tag yr.Tag) (yr.Node, bool)
	// Locate asks the leader which node has a tag. The error's code is ObjectNotFound if no node ever had it.
	Locate(ctx context.Context, tag yr.Tag) (yr.Node, error)
}

// Options configure a Table.
type Options struct {
	Cluster Cluster // nil on a node that can never have peers

	// Linked runs when frames begin to flow to a peer.
	Linked func(yr.Node, Link)
	// Suspended runs when a peer's daemon was restarted.
	Suspended func(*Peer)
	// Resync sends a recovering peer the shared state. If suspended is false, this daemon has never known the peer's
	// previous daemon. If recovered is true, this daemon was restarted too.
	Resync func(p *Peer, suspended, recovered bool)
	// Lost releases the shared state.
	Lost func(*Loss)
}

// Table is the set of peers.
type Table struct {
	loop *loop.Loop
	opt  Options

	byNode   map[yr.Node]*Peer
	byTag    map[yr.Tag]*Peer
	states   []func(*Peer) any
	awaited  []yr.Node // their resync is missing after a restart of this daemon
	slots    *yr.SlotMap
	declared map[yr.Node]bool // unreachable, by slots
	isolated bool
	awayAt   time.Time // see SetAway
}

// Loss describes a peer whose shared state is gone. Frames that are sent to Peer go to its next incarnation.
type Loss struct {
	Peer    *Peer
	Cause   error
	session *session
}

// FailRequests fails the requests that the peer has not answered.
func (l *Loss) FailRequests() { l.session.failRequests(l.Cause) }

var errUnknownTag = yr.E("find", yr.ObjectNotFound, "no node of this cluster made it")

// New returns an empty table.
func New(l *loop.Loop, opt Options) *Table {
	return &Table{loop: l, opt: opt, byNode: make(map[yr.Node]*Peer), byTag: make(map[yr.Tag]*Peer)}
}

// Standalone reports whether this node can never have peers.
func (t *Table) Standalone() bool { return t.opt.Cluster == nil }

// IsRemote reports whether another node has made an ID.
func (t *Table) IsRemote(id yr.ID) bool { return id.Tag() != t.loop.Tag && !t.Standalone() }

// Len is the number of peers.
func (t *Table) Len() int { return len(t.byNode) }

// All yields the peers.
func (t *Table) All() iter.Seq[*Peer] { return maps.Values(t.byNode) }

// Get returns a known peer, or nil.
func (t *Table) Get(node yr.Node) *Peer { return t.byNode[node] }

// ByTag returns the known peer with a tag, or nil.
func (t *Table) ByTag(tag yr.Tag) *Peer { return t.byTag[tag] }

// Connect returns the peer for a node, and opens a link if the node is new.
func (t *Table) Connect(node yr.Node) *Peer {
	p := t.byNode[node]
	if p == nil {
		p = &Peer{Node: node, table: t, created: t.loop.Now()}
		p.markReachable()
		t.byNode[node] = p
		p.newSession()
	}
	return p
}

// ConnectTagged is Connect for a node whose tag is known.
func (t *Table) ConnectTagged(node yr.Node, tag yr.Tag) *Peer {
	p := t.Connect(node)
	t.untag(p) // a new data directory may have taken the name
	p.tag, t.byTag[tag] = tag, p
	return p
}

// untag leaves a tag alone that another peer has by now.
func (t *Table) untag(p *Peer) {
	if t.byTag[p.tag] == p {
		delete(t.byTag, p.tag)
	}
}

// Resolve finds the peer with a tag, through the leader if necessary. done runs under the lock, now or later.
func (t *Table) Resolve(tag yr.Tag, done func(*Peer, error)) {
	if p := t.byTag[tag]; p != nil {
		done(p, nil)
		return
	}
	if t.Standalone() || tag == t.loop.Tag || tag == (yr.Tag{}) {
		done(nil, errUnknownTag)
		return
	}
	if node, ok := t.opt.Cluster.Tagged(tag); ok {
		done(t.ConnectTagged(node, tag), nil)
		return
	}
	t.loop.Go(func(ctx context.Context) {
		node, err := t.opt.Cluster.Locate(ctx, tag)
		t.loop.Do(func() {
			if err != nil {
				done(nil, err)
				return
			}
			done(t.ConnectTagged(node, tag), nil)
		})
	})
}

// Connected sends the handshake on a new link. fresh means that the node's daemon has received none of the earlier frames.
func (t *Table) Connected(node yr.Node, incarnation uint64, fresh bool, handshake *wirepb.Greet) {
	p := t.Connect(node)
	p.incarnation = incarnation
	if p.Active() {
		if !fresh {
			return
		}
		t.suspend(p)
	}
	p.link.use(t.opt.Cluster.Link(node)) // a new incarnation may have another link
	p.link.current().Begin()
	p.link.write(wire.AppendMessage(nil, wire.Greet, 0, handshake))
	if !p.suspended {
		t.establish(p)
	}
	p.MarkDirty()
}

// establish sends the buffered frames and lets later ones through.
func (t *Table) establish(p *Peer) {
	p.link.write(p.link.buffered)
	p.link.established, p.link.buffered = true, nil
	t.opt.Linked(p.Node, p.link.current())
}

func (t *Table) suspend(p *Peer) {
	p.suspended, p.owedResync, p.handshake = true, false, nil
	p.link.established, p.link.buffered = false, nil
	t.opt.Suspended(p)
	p.failRequests(yr.E("node "+string(p.Node), yr.Communication, "the daemon of node %s was restarted; try again", p.Node))
}

// HandleGreet takes a peer's handshake.
func (t *Table) HandleGreet(p *Peer, m *wirepb.Greet) error {
	tag, err := yr.ParseTag(m.GetTag())
	if err != nil {
		return yr.Wrap("greet", yr.FrameMalformed, err)
	}
	t.ConnectTagged(p.Node, tag)
	switch {
	case m.GetRecovering() && t.loop.Recovering():
		p.owedResync = true
		t.loop.Wake()
	case p.suspended && m.GetRecovering():
		t.resync(p)
	case p.suspended:
		t.lose(p, "the daemon of node %s was restarted", p.Node)
		t.establish(p)
	case m.GetRecovering(): // nothing is shared
		p.SendEmpty(wire.Reunited, 0)
	}
	p.handshake = m
	return nil
}

// resync sends the shared state ahead of the frames that were buffered meanwhile.
func (t *Table) resync(p *Peer) {
	suspended, recovered, buffered := p.suspended, p.owedResync, p.link.buffered
	p.suspended, p.owedResync, p.link.buffered = false, false, nil
	if suspended {
		t.establish(p)
	}
	t.opt.Resync(p, suspended, recovered)
	p.SendEmpty(wire.Reunited, 0)
	p.SendEncoded(buffered)
}

// SendOwedResyncs serves the peers that were restarted together with this daemon, once its own processes are back.
func (t *Table) SendOwedResyncs() {
	for _, p := range t.byNode {
		if p.owedResync {
			t.resync(p)
		}
	}
}

// Await names the nodes whose resync a restarted daemon waits for.
func (t *Table) Await(nodes []yr.Node) { t.awaited = slices.Clone(nodes) }

// Awaited returns the nodes whose resync is still missing.
func (t *Table) Awaited() []yr.Node { return t.awaited }

// HandleResynced takes the last frame of a peer's resync.
func (t *Table) HandleResynced(p *Peer) {
	t.awaited = slices.DeleteFunc(t.awaited, func(node yr.Node) bool { return node == p.Node })
	t.loop.Wake()
}

// Remove drops a peer whose incarnation the leader has declared dead, and reports whether there was one.
func (t *Table) Remove(node yr.Node, incarnation uint64) bool {
	p := t.byNode[node]
	if p == nil || p.incarnation > incarnation {
		return false
	}
	delete(t.byNode, node) // first, because the cleanup may connect to the node again
	t.untag(p)
	t.lose(p, "node %s was lost", node)
	return true
}

// LoseAll releases the state that is shared with any peer, after the leader has declared this node dead.
func (t *Table) LoseAll() {
	for _, p := range t.byNode {
		t.lose(p, "this node, %s, was given up by the cluster's leader for a while", t.loop.Node)
	}
}

func (t *Table) lose(p *Peer, format string, node yr.Node) {
	loss := &Loss{Peer: p, Cause: yr.E("node "+string(p.Node), yr.Communication, format, node), session: p.session}
	t.loop.Log.Warn().Str("node", string(p.Node)).Err(loss.Cause).Msg("a node is lost")
	for index := range t.states {
		p.stateAt(index) // State.Before never returns nil
	}
	p.newSession()
	t.opt.Lost(loss)
}

// SetIsolated records whether the leader has missed this node's heartbeats for so long that it may declare it unreachable.
func (t *Table) SetIsolated(isolated bool) { t.isolated = isolated }

// Isolated returns the value of SetIsolated.
func (t *Table) Isolated() bool { return t.isolated }

// Staying returns the other nodes that are reachable and not being drained.
func (t *Table) Staying() (nodes []yr.Node) {
	if t.slots == nil {
		return nil
	}
	for i := range t.slots.Nodes {
		if node := &t.slots.Nodes[i]; node.ID != "" && node.ID != t.loop.Node && !node.State.IsDraining() && !node.Unreachable() {
			nodes = append(nodes, node.ID)
		}
	}
	return nodes
}

// IsMember reports whether a node of the slot map has a tag.
func (t *Table) IsMember(tag yr.Tag) bool {
	return t.slots != nil && slices.ContainsFunc(t.slots.Nodes, func(n yr.SlotNode) bool { return n.Tag == tag })
}
