package stream

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// A stream moves to another broker while its endpoints say nothing: its state is exported and
// imported, its elements are read and filled in, and each endpoint attaches to what it was. Ids,
// positions and credit stay as they are, so no producer or consumer can tell.

// End is an open producer or consumer.
type End struct {
	Peer     Peer
	Number   uint32
	Consumer *Consumer // nil for a producer
}

// snapshot is a stream without its elements.
type snapshot struct {
	ID        uint64 `json:",omitempty"`
	Config    *Config
	Given     uint64
	Last      uint64
	Came      uint32
	Flow      yr.StreamFlow
	Producers []producerState
	Consumers []consumerState
}

type producerState struct {
	Node                  yr.Node
	Number                uint32
	Taken, Limit, Dropped uint64
}

type consumerState struct {
	Node        yr.Node // "": a subscription without a consumer
	Number      uint32
	Name        []byte // need not be text
	Acked, Sent uint64
	Persistent  bool

	PersistIfDurable bool
}

// detached stands for the peer of an endpoint that has not attached yet.
type detached yr.Node

func (d detached) Node() yr.Node                    { return yr.Node(d) }
func (detached) Budget() uint64                     { return 0 }
func (detached) Grant(wire.Grant)                   {}
func (detached) Elements(uint32, uint64, *Delivery) {}
func (detached) Done(uint64, uint64, error)         {}
func (detached) Lost(uint32, error)                 {}

// Keys names the streams that live here.
func (b *Broker) Keys() []Key { return slices.Collect(maps.Keys(b.streams)) }

// Ends are the endpoints of a stream.
func (b *Broker) Ends(k Key) (ends []End) {
	s := b.streams[k]
	if s == nil {
		return nil
	}
	for p := range s.producers {
		ends = append(ends, End{p.peer, p.number, nil})
	}
	for _, c := range s.consumers {
		if c.peer != nil {
			ends = append(ends, End{c.peer, c.number, c})
		}
	}
	return ends
}

// Settled reports whether all that was sent to a stream is in its memory, and on its disk if it has
// one. The error says why it cannot be handed to another broker.
func (b *Broker) Settled(k Key) (bool, error) {
	op := "move stream " + k.Name
	switch s := b.streams[k]; {
	case s == nil:
		return false, yr.E(op, yr.StreamClosed, "it has ended")
	case s.finishReplay(op) != nil:
		return false, yr.E(op, yr.StoreFull, noRoomToReplay)
	case s.stuck != nil:
		return false, s.stuck
	case len(s.holes) > 0 && s.holes[len(s.holes)-1].last > s.given:
		return false, yr.E(op, yr.StreamDamaged, "the disk has lost some of its elements; read past them, or delete it")
	default:
		return len(s.backlog) == 0 && s.shown == s.last, nil
	}
}

// Export is the state of a settled stream. Questions that wait are answered with again.
func (b *Broker) Export(k Key, again error) []byte {
	s := b.streams[k]
	s.refuse(again)
	st := snapshot{ID: s.id, Config: s.config, Given: s.given, Last: s.last, Came: s.came, Flow: s.flow}
	for p := range s.producers {
		st.Producers = append(st.Producers, producerState{p.peer.Node(), p.number, p.taken, p.limit, p.dropped})
	}
	for _, c := range s.consumers {
		c.interrupt(again)
		state := consumerState{Number: c.number, Name: []byte(c.name), Acked: c.acked, Sent: c.sent, Persistent: c.persistent}
		state.PersistIfDurable = c.persistIfDurable
		if c.peer != nil {
			state.Node = c.peer.Node()
		}
		st.Consumers = append(st.Consumers, state)
	}
	encoded, err := json.Marshal(st)
	if err != nil {
		panic("stream: " + err.Error()) // strings and numbers
	}
	return encoded
}

// interrupt ends the consumer's question, if it has one.
func (c *Consumer) interrupt(cause error) {
	if a := c.asked; a != nil {
		c.s.b.stop(a.timer)
		c.asked = nil
		c.peer.Done(a.corr, 0, cause)
	}
}

// Read is about budget bytes of the blocks from the one with the element after id on.
func (b *Broker) Read(k Key, id, budget uint64) (*Delivery, error) {
	s := b.streams[k]
	if s == nil || id < s.given || id >= s.shown {
		return nil, yr.E("move stream "+k.Name, yr.StreamInUse, "it has changed meanwhile")
	}
	d := &Delivery{Last: s.shown}
	d.First, d.Runs = s.runs(id, math.MaxUint32, budget, nil)
	return d, nil
}

// Import makes a stream of what Export said. Its elements behind after, up to last, are to be filled in.
func (b *Broker) Import(k Key, encoded []byte) (after, last uint64, err error) {
	op := "move stream " + k.Name
	var st snapshot
	if err := json.Unmarshal(encoded, &st); err != nil {
		return 0, 0, fmt.Errorf("%s: %w", op, err)
	}
	durable := st.Config != nil && st.Config.Durable
	switch {
	case b.closed || b.Has(k):
		return 0, 0, yr.E(op, yr.StreamInUse, "it is shutting down, or has a stream of that name")
	case durable && b.host.Journal() == nil:
		return 0, 0, yr.E(op, yr.ParamInvalid, "it keeps no streams on disk")
	case st.Config == nil && (st.Last > st.Given || len(st.Producers) > 0):
		return 0, 0, yr.E(op, yr.FrameMalformed, "it has elements or producers, and no settings")
	}
	s := b.stream(k)
	s.id, s.config, s.came, s.flow = st.ID, st.Config, st.Came, st.Flow
	s.given, s.shown, s.last = st.Given, st.Given, st.Given
	for _, p := range st.Producers {
		s.producers[&Producer{
			s: s, peer: detached(p.Node), number: p.Number, received: p.Taken, taken: p.Taken, limit: p.Limit, dropped: p.Dropped,
		}] = struct{}{}
	}
	for _, state := range st.Consumers {
		c := &Consumer{s: s, number: state.Number, name: string(state.Name), acked: state.Acked, sent: state.Sent, persistent: state.Persistent}
		c.persistIfDurable = state.PersistIfDurable
		if state.Node != "" {
			c.peer = detached(state.Node)
		}
		s.consumers[c.name] = c
	}
	if durable {
		s.journal = b.host.Journal()
		s.noteNow()
	}
	return st.Given, st.Last, nil
}

// Fill gives an imported stream the blocks that Read found, and returns the id of their last element.
func (b *Broker) Fill(k Key, first uint64, blocks []byte) (last uint64, err error) {
	op := "move stream " + k.Name
	s := b.streams[k]
	if s == nil || first > s.last+1 || len(blocks) == 0 {
		return 0, yr.E(op, yr.StreamInUse, "it has changed meanwhile")
	}
	for len(blocks) > 0 {
		var block wire.Block
		if block, blocks, err = wire.NextBlock(blocks); err != nil {
			return 0, err
		}
		r := Record{First: first, Count: uint32(block.Len()), Body: block} //nolint:gosec // it came as a u32
		if !s.keep(r) {
			return 0, yr.E(op, yr.StoreFull, "its shared memory has no room for the elements")
		}
		first += uint64(r.Count)
		s.last = first - 1
		if s.journal == nil {
			s.shown = s.last
		} else {
			s.journal.Append(k, r)
		}
	}
	return s.last, nil
}

// Attach gives an endpoint of an imported stream, which its node knew as was, to its peer. Both
// are nil if there is none.
func (b *Broker) Attach(k Key, peer Peer, was, number uint32) (*Producer, *Consumer) {
	s := b.streams[k]
	if s == nil {
		return nil, nil
	}
	var absent Peer = detached(peer.Node())
	for p := range s.producers {
		if p.peer == absent && p.number == was {
			p.peer, p.number = peer, number
			p.tell(p.limit)
			return p, nil
		}
	}
	for _, c := range s.consumers {
		if c.peer == absent && c.number == was {
			c.peer, c.number = peer, number
			return nil, c
		}
	}
	return nil, nil
}

// Abandon ends the endpoints that have not attached, as if their processes had gone.
func (b *Broker) Abandon(k Key) {
	s := b.streams[k]
	if s == nil {
		return
	}
	for p := range s.producers {
		if _, ok := p.peer.(detached); ok {
			p.Close()
		}
	}
	for _, c := range s.consumers {
		if _, ok := c.peer.(detached); ok {
			c.Leave()
		}
	}
	s.left()
}

// Drop removes a stream that another broker has, and tells its endpoints nothing.
func (b *Broker) Drop(k Key) {
	if s := b.streams[k]; s != nil {
		s.remove()
	}
}
