package stream

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/store"
)

// node is a host in memory whose clock a test moves.
type node struct {
	now     time.Time
	memory  map[yr.Place][]byte
	room    uint64 // bytes that may still be asked for
	segment uint32
	removed []string
	journal Journal
	total   uint64
}

func newNode() *node {
	return &node{now: time.Unix(1, 0), memory: make(map[yr.Place][]byte), room: 1 << 30, total: 1 << 30}
}

func (n *node) Now() time.Time   { return n.now }
func (n *node) Capacity() uint64 { return n.total }
func (n *node) Journal() Journal { return n.journal }
func (n *node) Removed(k Key)    { n.removed = append(n.removed, k.Name) }

func (n *node) Page(_ store.Payer, size uint64) (Page, error) {
	if size > n.room {
		return Page{}, yr.E("page", yr.StoreFull, "no room")
	}
	n.room -= size
	n.segment++
	p := Page{Place: yr.Place{Segment: n.segment, Length: size}, Bytes: make([]byte, size)}
	n.memory[p.Place] = p.Bytes
	return p, nil
}

func (n *node) Free(p yr.Place) {
	if _, ok := n.memory[p]; !ok {
		panic(fmt.Sprintf("%v is freed and was never live", p))
	}
	delete(n.memory, p)
	n.room += p.Length
}

// process is a peer that remembers what it was told.
type process struct {
	node    yr.Node
	limits  map[uint32]uint64
	taken   map[uint32]uint64
	dropped map[uint32]uint64
	done    map[uint64]error
	got     map[uint64][]string // answers to receives, by corr
	newest  uint64
	lost    []uint32
}

func newProcess(node yr.Node) *process {
	return &process{node: node, limits: map[uint32]uint64{}, taken: map[uint32]uint64{}, dropped: map[uint32]uint64{}, done: map[uint64]error{}, got: map[uint64][]string{}}
}

func (p *process) Node() yr.Node  { return p.node }
func (p *process) Budget() uint64 { return 1 << 62 }

func (p *process) Grant(g wire.Grant) {
	p.taken[g.Number], p.limits[g.Number], p.dropped[g.Number] = g.Taken, g.Limit, g.Dropped
}
func (p *process) Done(corr, _ uint64, err error) { p.done[corr] = err }
func (p *process) Lost(number uint32, _ error)    { p.lost = append(p.lost, number) }

func (p *process) Elements(_ uint32, corr uint64, d *Delivery) {
	list := []string{}
	id := d.First
	for _, r := range d.Runs {
		if r.Single {
			list = append(list, fmt.Sprintf("%d:placed", id))
			id++
			continue
		}
		for rest := r.Bytes; len(rest) > 0; {
			var b wire.Block
			var err error
			if b, rest, err = wire.NextBlock(rest); err != nil {
				panic(err)
			}
			b.Each(func(_ int, e []byte) bool {
				list = append(list, fmt.Sprintf("%d:%s", id, e))
				id++
				return true
			})
		}
	}
	p.got[corr], p.newest = list, d.Last
}

// bench is a broker with one process on its node.
type bench struct {
	*testing.T
	n    *node
	b    *Broker
	p    *process
	corr uint64
	sent map[*Producer]uint64
}

func newBench(t *testing.T) *bench {
	n := newNode()
	return &bench{T: t, n: n, b: New(n), p: newProcess("here"), sent: map[*Producer]uint64{}}
}

var jobs = Key{Tenant: "t", Name: "jobs"}

func small() *wire.Endpoint { return &wire.Endpoint{Number: 1, Page: MinPage, Max: MinMax} }

func (h *bench) produce(e *wire.Endpoint) *Producer {
	p, err := h.b.Produce(jobs, h.p, e)
	require.NoError(h, err)
	return p
}

func (h *bench) consume(name string) *Consumer {
	c, _, err := h.b.Consume(jobs, h.p, &wire.Endpoint{Number: 100, Consumer: true, Name: []byte(name)})
	require.NoError(h, err)
	return c
}

// send sends elements in one block.
func (h *bench) send(p *Producer, elements ...string) {
	list := make([][]byte, len(elements))
	for i, e := range elements {
		list[i] = []byte(e)
	}
	b := wire.AppendBlock(nil, list...)
	require.NoError(h, p.Send(h.sent[p], b))
	h.sent[p] += wire.Block(b).Weight()
}

// receive asks for elements; nil: no answer yet.
func (h *bench) receive(c *Consumer, least, timeout uint32) []string {
	h.corr++
	c.Receive(h.corr, wire.Receive{Least: least, Most: least, Timeout: timeout})
	return h.p.got[h.corr]
}

func (h *bench) pass(d time.Duration) {
	h.n.now = h.n.now.Add(d)
	h.b.Tick()
}

func TestEverySubscriptionGetsEveryElementInOrder(t *testing.T) {
	h := newBench(t)
	p := h.produce(small())
	a, b := h.consume("a"), h.consume("b")
	h.send(p, "x", "y")
	h.send(p, "z")
	require.Equal(t, []string{"1:x", "2:y", "3:z"}, h.receive(a, 3, 0))
	require.Equal(t, []string{"1:x", "2:y"}, h.receive(b, 1, 0), "a block is not split")
	require.Equal(t, []string{"3:z"}, h.receive(b, 1, 0))
	require.Equal(t, []string{}, h.receive(b, 1, 0), "there is nothing more, and no time to wait")
}

func TestAConsumerWaitsForEnoughOrUntilItsTimeIsOver(t *testing.T) {
	h := newBench(t)
	p, c := h.produce(small()), h.consume("c")
	h.send(p, "x")
	require.Nil(t, h.receive(c, 2, 100))
	asked := h.corr
	c.Receive(99, wire.Receive{Least: 1, Timeout: 1})
	require.Equal(t, yr.StreamInUse, yr.CodeOf(h.p.done[99]), "one question at a time")
	h.send(p, "y")
	require.Equal(t, []string{"1:x", "2:y"}, h.p.got[asked])

	require.Nil(t, h.receive(c, 2, 100))
	h.send(p, "z")
	h.pass(99 * time.Millisecond)
	require.Nil(t, h.p.got[h.corr])
	h.pass(time.Millisecond)
	require.Equal(t, []string{"3:z"}, h.p.got[h.corr])
	require.True(t, h.b.Due().IsZero(), "a timer is left")
}

func TestWithoutConsumersNothingIsKept(t *testing.T) {
	h := newBench(t)
	p := h.produce(small())
	for range 1000 {
		h.send(p, "x")
	}
	require.Empty(t, h.n.memory)
	c := h.consume("late")
	require.Empty(t, h.receive(c, 1, 0))
	h.send(p, "new")
	require.Equal(t, []string{"1001:new"}, h.receive(c, 1, 0))
}

func TestAProducerHearsThatNobodySubscribed(t *testing.T) {
	for _, e := range []*wire.Endpoint{small(), durable()} {
		t.Run(fmt.Sprintf("durable %t", e.Durable), func(t *testing.T) {
			h, _ := newDurableBench(t)
			p := h.produce(e)
			c := h.consume("c")
			h.send(p, "heard")
			h.b.Synced(jobs, 1, nil)
			require.Zero(t, h.p.dropped[1])
			c.Close()
			h.send(p, "x", "y")
			h.b.Synced(jobs, 3, nil)
			require.Equal(t, uint64(2), h.p.dropped[1], "it is told at once")
			require.Equal(t, yr.StreamFlow{In: yr.Elements{N: 3, Bytes: 7}, Dropped: yr.Elements{N: 2, Bytes: 2}}, h.b.Flow())
		})
	}
}

func TestAClosedConsumerAnswersWhoWaits(t *testing.T) {
	h := newBench(t)
	c := h.consume("c")
	require.Nil(t, h.receive(c, 1, 1000))
	c.Close()
	require.Equal(t, yr.StreamClosed, yr.CodeOf(h.p.done[h.corr]))
	require.True(t, h.b.Due().After(h.n.now.Add(time.Second)), "its timer is left")
}

func TestAStreamIsShownAsItIs(t *testing.T) {
	h := newBench(t)
	p, slow, quick := h.produce(small()), h.consume("slow"), h.consume("quick")
	h.send(p, "one", "two")
	h.send(p, "three")
	h.receive(quick, 3, 0)
	quick.Ack(3)
	h.receive(slow, 2, 0)
	slow.Ack(1)
	views, _ := h.b.Views("here", Filter{}, 10)
	require.Len(t, views, 1)
	v := views[0]
	require.Equal(t, []yr.SubscriptionView{
		{Name: "quick", Node: "here", Acked: 3}, {Name: "slow", Node: "here", Acked: 1, Lag: 2, Unread: 1},
	}, v.Subscriptions)
	require.Equal(t, yr.StreamFlow{In: yr.Elements{N: 3, Bytes: 11}, Out: yr.Elements{N: 5, Bytes: 17}}, v.Flow)
	require.Equal(t, uint64(2), v.Lag)
	require.Equal(t, uint64(2), v.Held.N)
	require.Equal(t, []int{1, 2}, []int{v.Producers, v.Consumers})
}

func TestElementsAreRetainedForTheFirstConsumers(t *testing.T) {
	h := newBench(t)
	e := small()
	e.Retain = 1
	p := h.produce(e)
	h.send(p, "x")
	first := h.consume("first")
	require.Equal(t, []string{"1:x"}, h.receive(first, 1, 0))
	first.Ack(1)
	require.Empty(t, h.receive(h.consume("second"), 1, 0))
}

func TestANewConsumerBeginsAtWhatOthersStillNeed(t *testing.T) {
	h := newBench(t)
	p, a := h.produce(small()), h.consume("a")
	h.send(p, "x")
	h.send(p, "y")
	h.receive(a, 2, 0)
	a.Ack(1)
	require.Equal(t, []string{"2:y"}, h.receive(h.consume("b"), 1, 0))
}

func TestAFullStreamHoldsItsProducersBack(t *testing.T) {
	h := newBench(t)
	p, c := h.produce(small()), h.consume("c")
	kilobyte := string(make([]byte, 1020))
	n := 0
	for h.sent[p]+1024 <= h.p.limits[1] {
		h.send(p, kilobyte)
		n++
	}
	require.Equal(t, 64, n, "one producer can fill the stream to its last byte")

	p.Wait(1, wire.Wait{What: wire.WaitRoom, Position: h.sent[p] + 1024})
	require.Equal(t, yr.StoreFull, yr.CodeOf(h.p.done[1]), "no time to wait")
	p.Wait(2, wire.Wait{What: wire.WaitRoom, Position: h.sent[p] + 1024, Timeout: 50})
	h.pass(50 * time.Millisecond)
	require.Equal(t, yr.StoreFull, yr.CodeOf(h.p.done[2]), "its time is over")

	p.Wait(3, wire.Wait{What: wire.WaitRoom, Position: h.sent[p] + 1024, Timeout: 50})
	require.NotContains(t, h.p.done, uint64(3))
	h.receive(c, 1, 0)
	c.Ack(1)
	require.Contains(t, h.p.done, uint64(3))
	require.NoError(t, h.p.done[3], "an element was acknowledged")
	h.send(p, kilobyte)
}

func TestWaitingProducersGoOnFirstComeFirstServed(t *testing.T) {
	h := newBench(t)
	first, c := h.produce(small()), h.consume("c")
	e := small()
	e.Number = 2
	second := h.produce(e)
	h.send(first, string(make([]byte, 30000)))
	h.send(second, string(make([]byte, 30000)))
	first.Wait(1, wire.Wait{What: wire.WaitRoom, Position: h.sent[first] + 20000, Timeout: 1000})
	second.Wait(2, wire.Wait{What: wire.WaitRoom, Position: h.sent[second] + 10, Timeout: 1000})
	require.NotContains(t, h.p.done, uint64(2), "there is room for it, and it is not its turn")
	h.receive(c, 1, 0)
	c.Ack(1)
	require.Equal(t, map[uint64]error{1: nil, 2: nil}, h.p.done)
}

func TestWhatMemoryHasNoRoomForWaits(t *testing.T) {
	h := newBench(t)
	p, c := h.produce(small()), h.consume("c")
	h.n.room = 0
	h.send(p, "x")
	h.send(p, "y")
	p.Wait(1, wire.Wait{What: wire.WaitTaken, Position: h.sent[p], Timeout: 1000})
	p.Wait(2, wire.Wait{What: wire.WaitRoom, Position: h.sent[p] + 1<<16, Timeout: 0})
	require.Equal(t, yr.StoreFull, yr.CodeOf(h.p.done[2]))
	require.Empty(t, h.receive(c, 1, 0))
	h.n.room = 1 << 20
	h.pass(retryMemory)
	require.Contains(t, h.p.done, uint64(1))
	require.NoError(t, h.p.done[1])
	require.Equal(t, []string{"1:x", "2:y"}, h.receive(c, 2, 0))
}

func TestAProducerThatWaitsForMemoryGoesOnWithoutAnAcknowledgment(t *testing.T) {
	h := newBench(t)
	p := h.produce(small())
	h.consume("c")
	h.n.room = 0
	h.send(p, "x")
	p.Wait(1, wire.Wait{What: wire.WaitRoom, Position: h.sent[p] + 1024, Timeout: 60_000})
	require.NotContains(t, h.p.done, uint64(1))
	h.n.room = 1 << 20
	h.pass(retryMemory)
	require.Equal(t, map[uint64]error{1: nil}, h.p.done)
}

func TestWhatIsSaidAgainCountsOnce(t *testing.T) {
	h := newBench(t)
	p, c := h.produce(small()), h.consume("c")
	h.send(p, "x")
	require.NoError(t, p.Send(0, wire.AppendBlock(nil, []byte("x"))))
	require.Equal(t, []string{"1:x"}, h.receive(c, 1, 0))
	require.Error(t, p.Send(77, wire.AppendBlock(nil, []byte("x"))), "a gap")
	require.Error(t, p.Send(h.sent[p], wire.AppendBlock(nil, make([]byte, MinMax))), "more than was granted")
}

func TestTheSettingsOfAStreamAreChecked(t *testing.T) {
	for name, change := range map[string]func(e *wire.Endpoint){
		"a page of 5000 bytes":     func(e *wire.Endpoint) { e.Page = 5000 },
		"no page":                  func(e *wire.Endpoint) { e.Page = 0 },
		"a page of 32 MiB":         func(e *wire.Endpoint) { e.Page, e.Max = 32<<20, 64<<20 },
		"less than 64 KiB":         func(e *wire.Endpoint) { e.Max = MinMax - 1 },
		"less than two pages":      func(e *wire.Endpoint) { e.Page = 1 << 20 },
		"more than there is":       func(e *wire.Endpoint) { e.Max = 1<<30 + 1 },
		"a reserve between pages":  func(e *wire.Endpoint) { e.Reserve = 100 },
		"a reserve over the size":  func(e *wire.Endpoint) { e.Reserve = 2 * MinMax },
		"too many to wait for":     func(e *wire.Endpoint) { e.Retain = 17 },
		"a mode that there is not": func(e *wire.Endpoint) { e.Kind = 3 },
	} {
		t.Run(name, func(t *testing.T) {
			e := small()
			change(e)
			b := New(newNode())
			_, err := b.Produce(jobs, newProcess("here"), e)
			require.Equal(t, yr.ParamInvalid, yr.CodeOf(err), "%v", err)
			require.Zero(t, b.Len(), "the attempt left a stream")
		})
	}
}

func TestAStreamOfTheDefaultSizeFitsIntoASmallNode(t *testing.T) {
	h := newBench(t)
	h.n.total = MinMax
	e := small()
	e.Max = DefaultMax
	p := h.produce(e)
	h.consume("slow")
	n := 0
	for h.sent[p]+1024 <= h.p.limits[1] {
		h.send(p, string(make([]byte, 1020)))
		n++
	}
	require.Equal(t, MinMax/1024, n, "it holds as much as there is memory")
}

func TestTheReserveMustBeFree(t *testing.T) {
	h := newBench(t)
	h.n.room = MinMax / 2
	e := small()
	e.Reserve = MinMax
	_, err := h.b.Produce(jobs, h.p, e)
	require.Equal(t, yr.StreamResource, yr.CodeOf(err))
	h.n.room = MinMax
	h.produce(e)
}

func TestProducersOfAStreamAgree(t *testing.T) {
	h := newBench(t)
	h.produce(small())
	other := small()
	other.CleanUp = true
	_, err := h.b.Produce(jobs, h.p, other)
	require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
}

func TestModesLimitTheEndpoints(t *testing.T) {
	h := newBench(t)
	e := small()
	e.Kind = OneToOne
	p := h.produce(e)
	_, err := h.b.Produce(jobs, h.p, e)
	require.Equal(t, yr.ParamInvalid, yr.CodeOf(err), "a second producer")
	h.consume("a")
	_, _, err = h.b.Consume(jobs, h.p, &wire.Endpoint{Name: []byte("b")})
	require.Equal(t, yr.ParamInvalid, yr.CodeOf(err), "a second consumer")
	p.Close()
	h.produce(e)
}

func TestASubscriptionHasOneConsumer(t *testing.T) {
	h := newBench(t)
	c := h.consume("a")
	_, _, err := h.b.Consume(jobs, h.p, &wire.Endpoint{Name: []byte("a")})
	require.Error(t, err)
	c.Close()
	h.consume("a")
	_, _, err = h.b.Consume(jobs, h.p, &wire.Endpoint{Name: []byte("b"), Kind: 1})
	require.Equal(t, yr.ParamInvalid, yr.CodeOf(err), "round robin")
}

func TestAStreamIsDeletedWhenNobodyUsesIt(t *testing.T) {
	h := newBench(t)
	p, c := h.produce(small()), h.consume("c")
	h.send(p, "x")
	require.Equal(t, 1, h.b.Producers(jobs))
	require.Equal(t, 1, h.b.Consumers(jobs))
	require.Equal(t, yr.Internal, yr.CodeOf(h.b.Delete(jobs, "here")))
	require.Equal(t, yr.StreamInUse, yr.CodeOf(h.b.Delete(jobs, "elsewhere")))
	p.Close()
	c.Close()
	require.NoError(t, h.b.Delete(jobs, "here"))
	require.Equal(t, yr.ObjectNotFound, yr.CodeOf(h.b.Delete(jobs, "here")))
	h.b.Trim()
	require.Empty(t, h.n.memory)
	require.Equal(t, []string{"jobs"}, h.n.removed)
}

func TestAStreamCleansUpAfterItsLastEndpoint(t *testing.T) {
	h := newBench(t)
	e := small()
	e.CleanUp = true
	p, c := h.produce(e), h.consume("c")
	p.Close()
	require.True(t, h.b.Has(jobs))
	c.Close()
	require.False(t, h.b.Has(jobs))

	h.consume("only").Close() // nobody ever said that it is to stay
	h.pass(unborn)
	require.False(t, h.b.Has(jobs))
}

func TestLargeElementsStayWhereTheirProducerWroteThem(t *testing.T) {
	h := newBench(t)
	p, c := h.produce(small()), h.consume("c")
	h.send(p, "x")
	place := yr.Place{Segment: 1000, Length: 100}
	h.n.memory[place] = nil
	require.NoError(t, p.SendPlaced(h.sent[p], place))
	h.sent[p] += 104
	h.send(p, "y")
	require.Equal(t, []string{"1:x", "2:placed", "3:y"}, h.receive(c, 3, 0))
	c.Ack(2)
	require.NotContains(t, h.n.memory, place)
}

func TestPagesAreWrittenAgainRatherThanMadeAnew(t *testing.T) {
	h := newBench(t)
	p, c := h.produce(small()), h.consume("c")
	for i := range 1000 {
		h.send(p, string(make([]byte, 1500)))
		h.receive(c, 1, 0)
		if i%10 == 9 {
			c.Ack(uint64(i))
		}
	}
	require.Less(t, h.n.segment, uint32(20))
	c.Close()
	p.Close()
	require.NoError(t, h.b.Delete(jobs, "here"))
	require.NotEmpty(t, h.n.memory, "kept for the next stream")
	h.pass(spareTime)
	require.Empty(t, h.n.memory)
}

// open returns both ends of a new stream with default settings.
func (h *bench) open(name int) (*Producer, *Consumer) {
	k := Key{Name: fmt.Sprint(name)}
	p, err := h.b.Produce(k, h.p, &wire.Endpoint{Number: 1, Page: 1 << 20, Max: DefaultMax})
	require.NoError(h, err)
	c, _, err := h.b.Consume(k, h.p, &wire.Endpoint{Number: 100, Consumer: true, Name: []byte("c")})
	require.NoError(h, err)
	return p, c
}

func TestStalledStreamsLeaveMemoryForOthers(t *testing.T) {
	h, element := newBench(t), string(make([]byte, 10_000))
	h.n.total, h.n.room = 64<<20, 64<<20
	for name := range 10 {
		p, _ := h.open(name)
		for h.sent[p]+10_004 <= h.p.limits[1] {
			h.send(p, element)
		}
		require.Positive(t, h.sent[p])
	}
	require.Greater(t, h.n.room, h.n.total/6)
	_, largest, size := h.b.Usage()
	require.Equal(t, "0", largest.Name)
	require.InEpsilon(t, h.n.total/2, size, 0.05)
}

func TestQuietStreamsTakeLittleMemoryAndEmptyOnesGiveItBack(t *testing.T) {
	h := newBench(t)
	for name := range 3000 {
		p, c := h.open(name)
		h.send(p, "x")
		require.Len(t, h.receive(c, 1, 0), 1)
		c.Ack(1)
	}
	require.EqualValues(t, 3000*MinPage, h.n.total-h.n.room)
	h.b.Trim()
	require.Empty(t, h.n.memory)
	require.NoError(t, h.b.Check())
}

func TestAWaitingConsumerClosesAfterItsBroker(t *testing.T) {
	h := newBench(t)
	c := h.consume("a")
	h.receive(c, 1, 1000)
	h.b.Close()
	c.Leave()
	require.Error(t, h.p.done[h.corr])
}
