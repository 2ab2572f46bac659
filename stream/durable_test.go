package stream

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

// paper is a journal that remembers; a test says when things are on disk.
type paper struct {
	records []Record
	state   []byte
	removed bool
}

func (p *paper) Append(_ Key, r Record) {
	r.Body = append([]byte(nil), r.Body...)
	p.records = append(p.records, r)
}
func (p *paper) Note(_ Key, state []byte, _ uint64) { p.state = state }
func (p *paper) Remove(Key)                         { p.removed = true }

func newDurableBench(t *testing.T) (*bench, *paper) {
	h, p := newBench(t), &paper{}
	h.n.journal = p
	return h, p
}

func durable() *wire.Endpoint {
	e := small()
	e.Durable = true
	return e
}

// again is the next daemon, with what was on disk.
func again(t *testing.T, p *paper) *bench {
	h := newBench(t)
	h.n.journal = p
	k, ok := Known(p.state)
	require.True(t, ok)
	require.NoError(t, h.b.Restore(p.state, p))
	for _, r := range p.records {
		h.b.Replay(k, r)
	}
	require.NoError(t, h.b.Check())
	return h
}

func TestNobodyHearsOfWhatIsNotOnDisk(t *testing.T) {
	h, _ := newDurableBench(t)
	p, c := h.produce(durable()), h.consume("c")
	h.send(p, "x")
	require.Empty(t, h.receive(c, 1, 0))
	p.Wait(1, wire.Wait{What: wire.WaitTaken, Position: h.sent[p], Timeout: 1000})
	require.NotContains(t, h.p.done, uint64(1))
	h.b.Synced(jobs, 1, nil)
	require.Contains(t, h.p.done, uint64(1))
	require.Equal(t, []string{"1:x"}, h.receive(c, 1, 0))
}

func TestADurableStreamWaitsForItsFirstSubscription(t *testing.T) {
	h, paper := newDurableBench(t)
	h.send(h.produce(durable()), "x")
	h.b.Synced(jobs, 1, nil)
	h = again(t, paper)
	require.Equal(t, []string{"1:x"}, h.receive(h.consume("c"), 1, 0))
}

func TestASubscriptionGoesOnWhereItsProcessDied(t *testing.T) {
	h, paper := newDurableBench(t)
	p, c, done := h.produce(durable()), h.consume("c"), h.consume("done")
	h.send(p, "x")
	h.send(p, "y")
	h.b.Synced(jobs, 2, nil)
	h.receive(c, 2, 0)
	c.Ack(1)
	done.Close()
	c.Leave()
	h.pass(noteEvery)
	for _, h := range []*bench{h, again(t, paper)} {
		require.Zero(t, h.b.Consumers(jobs))
		require.Equal(t, []string{"2:y"}, h.receive(h.consume("c"), 1, 0))
	}
}

func TestADiskThatRefusesHoldsProducersBackWithTheReason(t *testing.T) {
	h, _ := newDurableBench(t)
	p := h.produce(durable())
	h.consume("c")
	h.send(p, "x")
	p.Wait(1, wire.Wait{What: wire.WaitTaken, Position: h.sent[p], Timeout: 1000})
	h.b.Synced(jobs, 0, yr.E("write", yr.DiskFull, "no room"))
	require.Equal(t, yr.DiskFull, yr.CodeOf(h.p.done[1]))
	p.Wait(2, wire.Wait{What: wire.WaitRoom, Position: h.p.limits[1] + 1})
	require.Equal(t, yr.DiskFull, yr.CodeOf(h.p.done[2]))
	h.b.Synced(jobs, 1, nil)
	p.Wait(3, wire.Wait{What: wire.WaitTaken, Position: h.sent[p], Timeout: 1000})
	require.Contains(t, h.p.done, uint64(3))
	require.NoError(t, h.p.done[3], "it goes on by itself")
}

func TestALowDiskConfirmsWhatIsWrittenAndGrantsNoMore(t *testing.T) {
	h, _ := newDurableBench(t)
	p := h.produce(durable())
	h.consume("c")
	h.send(p, "x")
	p.Wait(1, wire.Wait{What: wire.WaitTaken, Position: h.sent[p], Timeout: 1000})
	h.b.Synced(jobs, 1, yr.E("write", yr.DiskFull, "low"))
	require.Contains(t, h.p.done, uint64(1))
	require.NoError(t, h.p.done[1])
	p.Wait(2, wire.Wait{What: wire.WaitRoom, Position: h.p.limits[1] + 1})
	require.Equal(t, yr.DiskFull, yr.CodeOf(h.p.done[2]))
}

func TestLostElementsAreToldOnceAndTheOthersAreThere(t *testing.T) {
	h, paper := newDurableBench(t)
	p := h.produce(durable())
	for _, e := range []string{"a", "b", "c", "d", "e"} {
		h.send(p, e)
	}
	h.b.Synced(jobs, 5, nil)
	paper.records[1].Body = nil                                       // its bytes do not match
	paper.records = append(paper.records[:3:3], paper.records[4:]...) // nobody found its head
	h = again(t, paper)
	c := h.consume("c")
	require.Equal(t, []string{"1:a"}, h.receive(c, 5, 0))
	require.Nil(t, h.receive(c, 1, 0))
	require.Equal(t, yr.StreamDamaged, yr.CodeOf(h.p.done[h.corr]))
	require.Equal(t, []string{"3:c"}, h.receive(c, 5, 0))
	require.Nil(t, h.receive(c, 1, 0))
	require.ErrorContains(t, h.p.done[h.corr], "elements 4 to 4 are lost")
	require.Equal(t, []string{"5:e"}, h.receive(c, 5, 0))
	c.Ack(5)
	require.NoError(t, h.b.Check())
}

func TestADeletedDurableStreamLeavesTheDisk(t *testing.T) {
	h, paper := newDurableBench(t)
	h.produce(durable()).Close()
	require.NoError(t, h.b.Delete(jobs, "here"))
	h.pass(time.Hour)
	require.True(t, paper.removed)
	_, err := New(newNode()).Produce(jobs, h.p, durable())
	require.Equal(t, yr.ParamInvalid, yr.CodeOf(err), "a node without a disk for streams")
}

func TestAStreamThatFoundMemoryFullOpensWhenThereIsRoom(t *testing.T) {
	h, paper := newDurableBench(t)
	p := h.produce(durable())
	h.send(p, "x")
	h.send(p, "y")
	h.b.Synced(jobs, 2, nil)

	h = newBench(t)
	room := h.n.room
	h.n.journal, h.n.room = paper, 0
	require.NoError(t, h.b.Restore(paper.state, paper))
	h.b.Replay(jobs, paper.records[0])
	_, err := h.b.Settled(jobs)
	require.Equal(t, yr.StoreFull, yr.CodeOf(err))
	h.n.room = room
	h.b.Replay(jobs, paper.records[1])
	require.Equal(t, []string{"1:x", "2:y"}, h.receive(h.consume("c"), 2, 0))
}
