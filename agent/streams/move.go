package streams

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"yr/agent/drain"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/stream"
)

// Moving streams off a draining node. The nodes with endpoints pause them (pause.go). The target fetches the state and the elements, and
// claims the name in the registry. Then the endpoints resume there. If the target does not confirm its claim, this node claims the name
// again. Only one claim can succeed, so a stream never has two owners.

const (
	// maxConcurrentMoves is how many streams leave at a time.
	maxConcurrentMoves = 8
	// settleTimeout is how long a move waits for a disk, or for memory.
	settleTimeout = 10 * time.Second
	// attachTimeout is how long the new owner waits for an endpoint.
	attachTimeout = 30 * time.Second
)

// Target is a node that streams can move to.
type Target struct {
	Peer *Peer
	Tag  yr.Tag
}

// moves is the state of one node's stream moves.
type moves struct {
	draining   bool
	targets    []Target
	nextTarget int                            // the round-robin position in targets
	active     map[stream.Key][]func()        // incoming and outgoing moves, with the requests that wait for each
	attempts   map[stream.Key]*drain.Attempts // of outgoing moves
}

// Moves sets whether the peer supports moving streams.
func (p *Peer) Moves(supported bool) { p.moves = supported }

// Drain sets whether this node is draining. A draining node accepts no streams.
func (n *Node) Drain(draining bool) {
	if n.moves.draining != draining {
		n.moves.draining, n.moves.attempts = draining, make(map[stream.Key]*drain.Attempts)
	}
}

// MoveTo starts moving streams to the targets. It is called repeatedly during a drain.
func (n *Node) MoveTo(targets []Target) {
	m := &n.moves
	m.targets = targets
	if !m.draining || len(targets) == 0 {
		return
	}
	for _, k := range n.Keys() {
		if len(m.active) >= maxConcurrentMoves {
			return
		}
		if m.attempts[k] == nil {
			m.attempts[k] = &drain.Attempts{}
		}
		a := m.attempts[k]
		if n.busy(k) || n.IsReplicated(k) || n.unchecked[k] || !a.Due(n.host.Now()) {
			continue
		}
		if d, reason := n.planMigration(k, a); reason != "" {
			a.Postpone(n.host.Now(), reason)
		} else {
			d.begin()
		}
	}
}

// Remainders returns the streams on this node, which block a drain. Replicated streams fail over when it stops.
func (n *Node) Remainders() (list []yr.Remainder) {
	for _, k := range n.Keys() {
		if n.IsReplicated(k) {
			continue
		}
		left := yr.Remainder{What: fmt.Sprintf("stream %.80q", k.Name)}
		if a := n.moves.attempts[k]; a != nil {
			left.Reason = a.Reason
		}
		list = append(list, left)
	}
	return list
}

// migration is one attempt to move a stream away.
type migration struct {
	n        *Node
	key      stream.Key
	attempts *drain.Attempts
	to       Target
	ends     map[*Peer][]uint32
	record   []byte // in the registry
}

// planMigration picks a target for a stream, or returns the reason why the stream cannot move.
func (n *Node) planMigration(k stream.Key, a *drain.Attempts) (d *migration, reason string) {
	const old = "runs a version of yr whose streams do not move; upgrade it first"
	if _, err := n.Settled(k); err != nil {
		return nil, yr.Reason(err)
	}
	d = &migration{n: n, key: k, attempts: a, ends: make(map[*Peer][]uint32)}
	for _, e := range n.Ends(k) {
		switch c, ok := e.Peer.(*Client); {
		case !ok:
			return nil, "it has only just come here"
		case c.peer == nil:
			return nil, "a program on this node has it open; close its producers and consumers there"
		case !c.peer.moves:
			return nil, fmt.Sprintf("it is open on node %s, which %s", c.peer.node, old)
		default:
			d.ends[c.peer] = append(d.ends[c.peer], e.Number)
		}
	}
	targets := slices.DeleteFunc(slices.Clone(n.moves.targets), func(h Target) bool { return !h.Peer.moves })
	if len(targets) == 0 {
		return nil, "every other node " + old
	}
	targets = n.preferPermanent(k, targets)
	if len(targets) == 0 {
		return nil, "it is durable, and no permanent node responds yet"
	}
	n.moves.nextTarget++
	d.to = targets[n.moves.nextTarget%len(targets)]
	if used := slices.IndexFunc(targets, func(h Target) bool { return d.ends[h.Peer] != nil }); used >= 0 && a.Reason == "" {
		d.to = targets[used] // on the first attempt, prefer a node that uses the stream
	}
	return d, ""
}

// begin finds the stream's record, which this daemon may never have seen.
func (d *migration) begin() {
	n, k := d.n, d.key
	n.moves.active[k] = nil
	n.host.Background(k.Tenant, func(ctx context.Context) func() {
		at, record, err := n.find(ctx, k, true, false)
		return func() {
			if err == nil && at.Tag != n.opt.Tag {
				err = yr.E("move stream "+k.Name, yr.StreamInUse, "node %s has a stream of that name too; delete the one here", at.Node)
			}
			if err != nil {
				d.abort(err)
				return
			}
			d.record = record
			d.pause()
		}
	})
}

// pause pauses all endpoints, and continues once none of their frames are in flight.
func (d *migration) pause() {
	waits := 1
	paused := func(wire.Header, []byte, error) { // errors are ignored, because a lost node's endpoints are closed
		waits--
		if waits == 0 {
			d.n.whenSettled(d.key, d.n.host.Now().Add(settleTimeout), d.offer)
		}
	}
	for p, numbers := range d.ends {
		waits++
		p.sendMove(d.key, &wirepb.StreamMove{Step: wirepb.StreamMove_PAUSE, Endpoints: numbers}, paused)
	}
	paused(wire.Header{}, nil, nil)
}

func (d *migration) offer(err error) {
	if err != nil {
		d.abort(err)
		return
	}
	n, k := d.n, d.key
	take := &wirepb.StreamMove{Step: wirepb.StreamMove_TAKE, State: n.Export(k, errMoved(k)), Record: d.record}
	d.to.Peer.sendMove(k, take, func(_ wire.Header, body []byte, err error) {
		if err == nil {
			_, err = wire.DecodeStreamDone(body)
		}
		if err == nil {
			d.commit()
			return
		}
		n.claimFrom(k, d.record, func(here bool) {
			if !here {
				d.commit()
				return
			}
			d.abort(yr.E("move stream "+k.Name, yr.CodeOf(err), "node %s cannot take it: %s", d.to.Peer.node, yr.Reason(err)))
		})
	})
}

func (d *migration) abort(cause error) {
	d.attempts.Fail(d.n.host.Now(), yr.Reason(cause))
	d.resumeEndpoints("")
}

func (d *migration) commit() {
	n, k := d.n, d.key
	for _, e := range n.Ends(k) {
		if c, ok := e.Peer.(*Client); ok {
			delete(c.endpoints, e.Number)
		}
	}
	delete(n.records, k)
	delete(n.moves.attempts, k)
	n.Drop(k)
	d.resumeEndpoints(d.to.Tag.String())
	n.MoveTo(n.moves.targets)
}

func (d *migration) resumeEndpoints(home string) {
	for p, numbers := range d.ends {
		p.sendMove(d.key, &wirepb.StreamMove{Step: wirepb.StreamMove_RESUME, Endpoints: numbers, Home: home}, nil)
	}
	d.n.finishMove(d.key)
}

// finishMove resumes the requests that arrived during a stream's move.
func (n *Node) finishMove(k stream.Key) {
	waiting := n.moves.active[k]
	delete(n.moves.active, k)
	for _, f := range waiting {
		f()
	}
}

// whenSettled calls then once no element of a stream is waiting for memory or the disk, or with an error.
func (n *Node) whenSettled(k stream.Key, until time.Time, then func(error)) {
	switch settled, err := n.Settled(k); {
	case settled || err != nil:
		then(err)
	case n.host.Now().After(until):
		then(yr.E("move stream "+k.Name, yr.DeadlineExceeded, "some of its elements wait for memory, or for the disk, of node %s", n.opt.Node))
	default:
		n.After(memoryRetry, func() { n.whenSettled(k, until, then) })
		n.wake()
	}
}

// claimFrom tries to replace the registry record old with one that names this node, and reports to then whether this node owns the stream.
// It retries until the registry responds.
func (n *Node) claimFrom(k stream.Key, old []byte, then func(here bool)) {
	var at homeRecord
	_ = json.Unmarshal(old, &at) // already validated by find
	at.Node, at.Tag, at.Claim = n.opt.Node, n.opt.Tag, n.opt.Tag.NewID()
	record, registry, name := at.encode(), n.opt.Registry, registryName(k)
	n.host.Background(k.Tenant, func(ctx context.Context) func() {
		here, err := registry.Replace(ctx, k.Tenant, namespace, name, old, record)
		if err == nil && !here { // an earlier attempt may have succeeded and lost its response
			record, here, err = registry.Find(ctx, k.Tenant, namespace, name)
			here = here && json.Unmarshal(record, &at) == nil && at.Tag == n.opt.Tag
		}
		return func() {
			if err != nil {
				n.After(renewAgain, func() { n.claimFrom(k, old, then) })
				n.wake()
				return
			}
			if here {
				n.records[k] = record
			}
			then(here)
		}
	})
}

// sendMove sends a STREAM_MOVE frame. onResponse is nil for steps without a response.
func (p *Peer) sendMove(k stream.Key, m *wirepb.StreamMove, onResponse func(h wire.Header, body []byte, err error)) {
	var corr uint64
	switch {
	case onResponse == nil:
	case p.lost:
		onResponse(wire.Header{}, nil, yr.E("move stream "+k.Name, yr.StreamWorkerLost, "node %s was lost", p.node))
		return
	default:
		corr = p.link.Expect(onResponse)
	}
	m.Tenant, m.Name = string(k.Tenant), []byte(k.Name)
	n := p.client.n
	n.send(p.link, wire.AppendMessage(n.frame[:0], wire.StreamMove, corr, m))
}

// moveFrame handles a STREAM_MOVE frame.
func (p *Peer) moveFrame(h wire.Header, body []byte) error {
	m := &wirepb.StreamMove{}
	if err := wire.DecodeMessage(h.Type, body, m); err != nil {
		return err
	}
	n, k := p.client.n, stream.Key{Tenant: yr.Tenant(m.GetTenant()), Name: string(m.GetName())}
	switch m.GetStep() {
	case wirepb.StreamMove_PAUSE:
		p.pause(m.GetEndpoints())
		p.client.Done(h.Corr, 0, nil)
	case wirepb.StreamMove_TAKE:
		p.acceptMove(h.Corr, k, m)
	case wirepb.StreamMove_FETCH:
		if d, err := n.Read(k, m.GetAfter(), linkBudget); err != nil {
			p.client.Done(h.Corr, 0, err)
		} else {
			p.sendBlocks(h.Corr, d)
		}
	case wirepb.StreamMove_RESUME:
		return p.resume(k, m.GetEndpoints(), m.GetHome())
	case wirepb.StreamMove_ATTACH:
		return p.attach(k, m.GetEndpoints())
	}
	return nil
}

// acceptMove makes this node the owner of one of the peer's streams.
func (p *Peer) acceptMove(corr uint64, k stream.Key, m *wirepb.StreamMove) {
	n, op := p.client.n, "move stream "+k.Name
	if _, moves := n.moves.active[k]; moves || n.moves.draining {
		p.client.Done(corr, 0, yr.E(op, yr.StreamInUse, "it is being drained too"))
		return
	}
	after, last, err := n.Import(k, m.GetState())
	if err != nil {
		p.client.Done(corr, 0, err)
		return
	}
	n.moves.active[k] = nil
	delete(n.homes, k)
	delete(n.records, k) // if its renewal failed, that would end the imported stream
	end := func(err error) {
		if err != nil {
			n.Drop(k)
		} else {
			n.After(attachTimeout, func() { n.Abandon(k) })
		}
		p.client.Done(corr, 0, err)
		n.finishMove(k)
	}
	p.fetch(k, after, last, func(err error) {
		if err != nil {
			end(err)
			return
		}
		n.claimFrom(k, m.GetRecord(), func(here bool) {
			if !here {
				err = yr.E(op, yr.StreamInUse, "its name was claimed anew meanwhile")
			}
			end(err)
		})
	})
}

// fetch copies the elements of an imported stream from the peer.
func (p *Peer) fetch(k stream.Key, after, last uint64, then func(error)) {
	n := p.client.n
	if after >= last {
		n.whenSettled(k, n.host.Now().Add(settleTimeout), then)
		return
	}
	p.sendMove(k, &wirepb.StreamMove{Step: wirepb.StreamMove_FETCH, After: after}, func(h wire.Header, body []byte, err error) {
		if err == nil && h.Type == wire.StreamDone {
			_, err = wire.DecodeStreamDone(body)
		}
		var first uint64
		var blocks []byte
		if err == nil {
			first, _, blocks, err = wire.DecodeStreamBlocks(p.joined(h, body))
		}
		if err == nil {
			after, err = n.Fill(k, first, blocks)
		}
		if err != nil {
			then(err)
			return
		}
		p.fetch(k, after, last, then)
	})
}
