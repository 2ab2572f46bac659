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

// Streams of a node that is being drained move to another home. The nodes of their endpoints
// pause those (pause.go); the next home fetches state and elements and takes the name in the
// registry; the endpoints go on there. If the next home does not say that it has the name, this
// one claims it anew. Only one of the two can succeed, so a stream never has two homes.

const (
	// moveAtOnce is how many streams leave at a time.
	moveAtOnce = 8
	// settlePatience is how long a move waits for a disk, or for memory.
	settlePatience = 10 * time.Second
	// attachPatience is how long the new home waits for an endpoint.
	attachPatience = 30 * time.Second
)

// Home is a node that streams may go to.
type Home struct {
	Peer *Peer
	Tag  yr.Tag
}

// moves are those of one node.
type moves struct {
	draining bool
	homes    []Home
	turn     int                            // of homes
	under    map[stream.Key][]func()        // way, from here or to here; and who asks for the stream meanwhile
	attempts map[stream.Key]*drain.Attempts // of streams that were to leave
}

// Moves is told whether the node knows how streams move.
func (p *Peer) Moves(knows bool) { p.moves = knows }

// Drain is told whether this node is being drained. Then it takes no streams.
func (n *Node) Drain(draining bool) {
	if n.moves.draining != draining {
		n.moves.draining, n.moves.attempts = draining, make(map[stream.Key]*drain.Attempts)
	}
}

// MoveTo has streams begin to move to these nodes. It is called again and again during a drain.
func (n *Node) MoveTo(homes []Home) {
	m := &n.moves
	if m.homes = homes; !m.draining || len(homes) == 0 {
		return
	}
	for _, k := range n.Keys() {
		if len(m.under) >= moveAtOnce {
			return
		}
		if m.attempts[k] == nil {
			m.attempts[k] = &drain.Attempts{}
		}
		a := m.attempts[k]
		if _, moves := m.under[k]; moves || !a.Due(n.host.Now()) {
			continue
		}
		if d, why := n.departure(k, a); why != "" {
			a.Postpone(n.host.Now(), why)
		} else {
			d.begin()
		}
	}
}

// Remainders are the streams that live here.
func (n *Node) Remainders() (list []yr.Remainder) {
	for _, k := range n.Keys() {
		left := yr.Remainder{What: fmt.Sprintf("stream %.80q", k.Name)}
		if a := n.moves.attempts[k]; a != nil {
			left.Reason = a.Reason
		}
		list = append(list, left)
	}
	return list
}

// departure is one attempt to move a stream away.
type departure struct {
	n        *Node
	key      stream.Key
	attempts *drain.Attempts
	to       Home
	ends     map[*Peer][]uint32
	record   []byte // in the registry
}

// departure plans one, or says what stands in the way.
func (n *Node) departure(k stream.Key, a *drain.Attempts) (d *departure, why string) {
	const old = "runs a version of yr whose streams do not move; upgrade it first"
	if _, err := n.Settled(k); err != nil {
		return nil, yr.Reason(err)
	}
	d = &departure{n: n, key: k, attempts: a, ends: make(map[*Peer][]uint32)}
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
	homes := slices.DeleteFunc(slices.Clone(n.moves.homes), func(h Home) bool { return !h.Peer.moves })
	if len(homes) == 0 {
		return nil, "every other node " + old
	}
	n.moves.turn++
	d.to = homes[n.moves.turn%len(homes)]
	if used := slices.IndexFunc(homes, func(h Home) bool { return d.ends[h.Peer] != nil }); used >= 0 && a.Reason == "" {
		d.to = homes[used] // where it is used, unless that has been tried
	}
	return d, ""
}

// begin finds the stream's record, which this daemon may never have seen.
func (d *departure) begin() {
	n, k := d.n, d.key
	n.moves.under[k] = nil
	n.host.Background(func(ctx context.Context) func() {
		at, record, err := n.find(ctx, k, true, false)
		return func() {
			if err == nil && at.Tag != n.opt.Tag {
				err = yr.E("move stream "+k.Name, yr.StreamInUse, "node %s has a stream of that name too; delete the one here", at.Node)
			}
			if err != nil {
				d.stay(err)
				return
			}
			d.record = record
			d.pause()
		}
	})
}

// pause goes on when nothing of any endpoint is on its way here any more.
func (d *departure) pause() {
	waits := 1
	paused := func(wire.Header, []byte, error) { // those of a lost node are closed
		if waits--; waits == 0 {
			d.n.whenSettled(d.key, d.n.host.Now().Add(settlePatience), d.offer)
		}
	}
	for p, numbers := range d.ends {
		waits++
		p.step(d.key, &wirepb.StreamMove{Step: wirepb.StreamMove_PAUSE, Endpoints: numbers}, paused)
	}
	paused(wire.Header{}, nil, nil)
}

func (d *departure) offer(err error) {
	if err != nil {
		d.stay(err)
		return
	}
	n, k := d.n, d.key
	take := &wirepb.StreamMove{Step: wirepb.StreamMove_TAKE, State: n.Export(k, errMoved(k)), Record: d.record}
	d.to.Peer.step(k, take, func(_ wire.Header, body []byte, err error) {
		if err == nil {
			_, err = wire.DecodeStreamDone(body)
		}
		if err == nil {
			d.leave()
			return
		}
		n.claimFrom(k, d.record, func(here bool) {
			if !here {
				d.leave()
				return
			}
			d.stay(yr.E("move stream "+k.Name, yr.CodeOf(err), "node %s cannot take it: %s", d.to.Peer.node, yr.Reason(err)))
		})
	})
}

func (d *departure) stay(cause error) {
	d.attempts.Fail(d.n.host.Now(), yr.Reason(cause))
	d.end("")
}

func (d *departure) leave() {
	n, k := d.n, d.key
	for _, e := range n.Ends(k) {
		if c, ok := e.Peer.(*Client); ok {
			delete(c.endpoints, e.Number)
		}
	}
	delete(n.records, k)
	delete(n.moves.attempts, k)
	n.Drop(k)
	d.end(d.to.Tag.String())
	n.MoveTo(n.moves.homes)
}

func (d *departure) end(home string) {
	for p, numbers := range d.ends {
		p.step(d.key, &wirepb.StreamMove{Step: wirepb.StreamMove_RESUME, Endpoints: numbers, Home: home}, nil)
	}
	d.n.moved(d.key)
}

// moved lets those go on who have asked for a stream while it moved.
func (n *Node) moved(k stream.Key) {
	waiting := n.moves.under[k]
	delete(n.moves.under, k)
	for _, f := range waiting {
		f()
	}
}

// whenSettled calls then when all elements of a stream are where they belong, or will not be.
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

// claimFrom puts a record of this node in the place of old, and tells then whether the stream
// lives here. It asks until the registry answers.
func (n *Node) claimFrom(k stream.Key, old []byte, then func(here bool)) {
	var at homeRecord
	_ = json.Unmarshal(old, &at) // it was read when it was found
	at.Node, at.Tag, at.Claim = n.opt.Node, n.opt.Tag, n.opt.Tag.NewID()
	record, registry, name := at.encode(), n.opt.Registry, registryName(k)
	n.host.Background(func(ctx context.Context) func() {
		here, err := registry.Replace(ctx, k.Tenant, namespace, name, old, record)
		if err == nil && !here { // perhaps by an earlier attempt, whose answer was lost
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

// step sends a STREAM_MOVE frame. answer is nil for those that have none.
func (p *Peer) step(k stream.Key, m *wirepb.StreamMove, answer func(h wire.Header, body []byte, err error)) {
	var corr uint64
	switch {
	case answer == nil:
	case p.lost:
		answer(wire.Header{}, nil, yr.E("move stream "+k.Name, yr.StreamWorkerLost, "node %s was lost", p.node))
		return
	default:
		corr = p.link.Expect(answer)
	}
	m.Tenant, m.Name = string(k.Tenant), []byte(k.Name)
	n := p.client.n
	n.send(p.link, wire.AppendMessage(n.frame[:0], wire.StreamMove, corr, m))
}

// moveFrame takes one.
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
		p.take(h.Corr, k, m)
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

// take makes this node the home of a stream of p.
func (p *Peer) take(corr uint64, k stream.Key, m *wirepb.StreamMove) {
	n, op := p.client.n, "move stream "+k.Name
	if _, moves := n.moves.under[k]; moves || n.moves.draining {
		p.client.Done(corr, 0, yr.E(op, yr.StreamInUse, "it is being drained too"))
		return
	}
	after, last, err := n.Import(k, m.GetState())
	if err != nil {
		p.client.Done(corr, 0, err)
		return
	}
	n.moves.under[k] = nil
	delete(n.homes, k)
	end := func(err error) {
		if err != nil {
			n.Drop(k)
		} else {
			n.After(attachPatience, func() { n.Abandon(k) })
		}
		p.client.Done(corr, 0, err)
		n.moved(k)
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

// fetch brings the elements of an imported stream here.
func (p *Peer) fetch(k stream.Key, after, last uint64, then func(error)) {
	n := p.client.n
	if after >= last {
		n.whenSettled(k, n.host.Now().Add(settlePatience), then)
		return
	}
	p.step(k, &wirepb.StreamMove{Step: wirepb.StreamMove_FETCH, After: after}, func(h wire.Header, body []byte, err error) {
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
