package streams_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
)

// faultyRecords are real records whose transactions can have an unknown outcome.
type faultyRecords struct {
	durable.Store
	loseRequest, loseResponse bool // of the next transaction
	reads                     int
}

func (r *faultyRecords) Get(ctx context.Context, key string) (durable.Record, bool, error) {
	r.reads++
	return r.Store.Get(ctx, key)
}

func (r *faultyRecords) Apply(ctx context.Context, txn durable.Txn) (durable.Result, error) {
	if r.loseRequest {
		r.loseRequest = false
		return durable.Result{}, durable.ErrUnknown
	}
	result, err := r.Store.Apply(ctx, txn)
	if r.loseResponse {
		r.loseResponse = false
		return durable.Result{}, durable.ErrUnknown
	}
	return result, err
}

func newLabWithRecords(t *testing.T) (*lab, []*node) {
	l, nodes := newLab(t, "a", "b", "c")
	records := engine.NewMemory()
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, records.Close(context.Background())) })
	l.records.Store = records
	return l, nodes
}

func replicatedWriter(number uint32) wire.Endpoint {
	return wire.Endpoint{Number: number, Stream: []byte("s"), Page: 4096, Max: 1 << 20, Replicated: true}
}

// run lets some seconds pass in steps, so that timers can set further timers.
func (l *lab) run(seconds int) {
	for range 4 * seconds {
		l.pass(time.Second / 4)
	}
}

func (l *lab) stored(prefix string) int {
	page, err := l.records.Range(l.t.Context(), prefix, durable.PrefixEnd(prefix), 0)
	require.NoError(l.t, err)
	return len(page.Records)
}

// member is a program with a producer (1) and a consumer (2).
type member struct {
	*session
	sent, received []string
	asking         uint64 // the pending receive, or 0
}

const memberWeight = 5 + 4 // of each element that a member sends

func (m *member) sendNext() {
	element, position := fmt.Sprintf("%s%04d", m.n.name, len(m.sent)), uint64(len(m.sent))*memberWeight
	m.sent = append(m.sent, element)
	m.say(func(uint64) []byte {
		return wire.AppendStreamSend(nil, 1, position, wire.AppendBlock(nil, []byte(element)))
	})
}

// poll takes the response to the pending receive, if there is one, and asks again.
func (m *member) poll() {
	t := m.n.l.t
	switch a, answered := m.answers[m.asking]; {
	case m.asking == 0:
	case !answered:
		return
	case a.h.Type == wire.StreamDone:
		_, err := wire.DecodeStreamDone(a.body)
		require.ErrorIs(t, err, yr.Unavailable)
	default:
		if e, _ := wire.DecodeStreamElements(a.body); len(e.Ranges) > 0 {
			require.EqualValues(t, len(m.received)+1, e.First)
		}
		m.received = append(m.received, m.elements(m.asking)...)
		m.ack(2, uint64(len(m.received)))
	}
	q := wire.Receive{Number: 2, Least: 2, Most: 3, Timeout: 200}
	m.asking = m.say(func(corr uint64) []byte { return wire.AppendStreamReceive(nil, corr, q) })
}

func TestAReplicatedStreamHasOneOrderUnderFaults(t *testing.T) {
	seeds := []uint64{802} // the home dies between the read of the head and the connection
	for seed := range uint64(30) {
		seeds = append(seeds, seed)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			l, nodes := newLabWithRecords(t)
			var members []*member
			for _, n := range nodes { // the consumers are already waiting when the stream becomes replicated
				m := &member{session: n.session()}
				require.NoError(t, m.subscribe(2, "s"))
				m.poll()
				members = append(members, m)
			}
			for _, i := range r.Perm(3) {
				require.NoError(t, members[i].open(replicatedWriter(1)))
			}
			for range 3000 {
				l.randomEvent(r, members[r.IntN(3)])
			}
			for _, n := range nodes {
				l.goOn(n)
			}
			l.announce()
			for range 200 {
				l.pass(time.Second / 4)
				for _, m := range members {
					m.poll()
				}
			}
			l.records.loseRequest, l.records.loseResponse = false, false

			byProducer := map[yr.Node][]string{}
			for _, element := range members[0].received {
				byProducer[yr.Node(element[:1])] = append(byProducer[yr.Node(element[:1])], element)
			}
			require.Equal(t, 1, nodes[0].Len()+nodes[1].Len()+nodes[2].Len(), "the stream has one home")
			for _, m := range members {
				require.Empty(t, m.lost)
				require.Equal(t, m.sent, byProducer[m.n.name])
				require.Equal(t, members[0].received, m.received)
				require.NoError(t, m.close(1))
				require.NoError(t, m.close(2))
				require.Empty(t, m.n.memory)
			}
			require.Equal(t, 1, l.stored("streams/")-l.stored("streams/takeovers"), "acknowledged batches are deleted")
			require.NoError(t, members[0].deleteStream())
			require.Zero(t, l.stored("streams/")-l.stored("streams/takeovers"))
			require.Empty(t, l.names)
		})
	}
}

func (l *lab) randomEvent(r *rand.Rand, m *member) {
	switch dice := r.IntN(400); {
	case dice == 0:
		m.n.still = true
		l.announce(m.n)
	case dice == 1: // a wrong verdict: the node goes on
		l.announce(m.n)
	case dice == 2 && !l.gone[m.n.name]:
		m.n.still = true
		l.giveUp(m.n)
	case dice == 3:
		l.records.loseRequest = true
	case dice == 4:
		l.records.loseResponse = true
	case dice < 15 && m.n.still:
		l.goOn(m.n)
		l.announce()
	case dice >= 100 || m.n.still:
		l.step(r.IntN(3))
	case dice < 25:
		m.sendNext()
	case dice < 60:
		m.poll()
	default:
		l.now = l.now.Add(50 * time.Millisecond)
		m.n.Tick()
	}
}

// The first attempt gets credit, but its commit fails. At the second attempt, other producers have all the credit.
func TestAProducerKeepsTheCreditOfAFailedOpen(t *testing.T) {
	l, nodes := newLabWithRecords(t)
	home, far := nodes[0].session(), nodes[1].session()
	require.NoError(t, home.open(replicatedWriter(1)))
	l.records.loseRequest = true
	writer := replicatedWriter(1)
	opening := far.say(func(corr uint64) []byte { return wire.AppendStreamOpen(nil, corr, &writer) })
	l.settle()
	for number := range uint32(5) {
		require.NoError(t, home.open(replicatedWriter(2+number)))
	}
	l.run(1)
	require.NoError(t, far.done(opening))
	require.NoError(t, far.subscribe(2, "s"))
	far.send(1, 0, "x")
	require.Equal(t, []string{"x"}, far.elements(far.receive(2, time.Second)))
}

func TestAProducerThatWasCutOffForTooLongIsTold(t *testing.T) {
	l, nodes := newLabWithRecords(t)
	home, far := nodes[0].session(), nodes[1].session()
	require.NoError(t, home.open(replicatedWriter(1)))
	require.NoError(t, far.open(replicatedWriter(1)))
	l.lose(far.n)
	far.send(1, 0, "x")
	l.pass(stream.ResumeTimeout)
	l.goOn(far.n)
	l.run(1)
	require.ErrorContains(t, far.lost[1], "since its last flush may be missing")
	require.ErrorIs(t, far.close(1), yr.StreamWorkerLost)
}

func TestAStreamThatNobodyHasOpenGetsANewHome(t *testing.T) {
	l, nodes := newLabWithRecords(t)
	l.announce()
	s := nodes[2].session()
	require.NoError(t, s.open(replicatedWriter(1)))
	s.send(1, 0, "x", "yz")
	require.NoError(t, s.close(1))
	clear(l.names) // as in a backup that began before the stream did
	s.n.still = true
	l.announce(s.n)
	l.settle()
	views, _ := nodes[0].Views("a", stream.Filter{}, 10)
	require.Len(t, views, 1)
	require.Equal(t, yr.Elements{N: 2, Bytes: 3}, views[0].Held)
}

func TestAReplicatedStreamCleansUpAfterItsLastSubscription(t *testing.T) {
	l, nodes := newLabWithRecords(t)
	home, far := nodes[0].session(), nodes[1].session()
	writer := replicatedWriter(1)
	writer.CleanUp = true
	require.NoError(t, home.open(writer))
	require.ErrorIs(t, far.produce(1, "s", false), yr.ParamInvalid)
	require.NoError(t, far.open(reader(1, true)))
	home.send(1, 0, "x")
	unsubscribe := func(corr uint64) []byte {
		return wire.AppendStreamAsk(nil, corr, wire.AskUnsubscribe, []byte("s"), wire.AppendSubscription(nil, "reader"))
	}
	require.ErrorIs(t, far.done(far.say(unsubscribe)), yr.StreamInUse)
	require.NoError(t, home.close(1))
	require.NoError(t, far.close(1))
	l.run(1)
	require.Equal(t, 1, l.stored("streams/batches/"))
	require.NoError(t, far.done(far.say(unsubscribe)))
	require.Zero(t, l.stored("streams/"))
	require.ErrorIs(t, far.done(far.say(unsubscribe)), yr.ObjectNotFound)
	require.NoError(t, far.produce(1, "s", false), "the name is free")
}
