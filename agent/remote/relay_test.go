package remote_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/remote"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// process is one that remembers what it was sent, and which objects are held for it.
type process struct {
	t       *testing.T
	relay   *remote.Relay[*object]
	objects map[yr.ID]*object
	got     []uint64 // numbers of tasks
	dropped []uint64 // that came while it was stopped
	stopped bool
	ending  bool
	yielded int // YIELDED frames
}

// object is a value that may be on its way.
type object struct {
	here    bool
	held    int
	waiting []*remote.Frame[*object]
}

func (p *process) Refusal([]wire.Value) *wire.Value { return nil }

func (p *process) Fetch(source wire.Source, f *remote.Frame[*object]) (*object, int) {
	o := p.objects[source.ID]
	o.held++
	if o.here {
		return o, 0
	}
	o.waiting = append(o.waiting, f)
	return o, 1
}

func (p *process) Value(o *object, _ yr.ID) wire.Value {
	require.True(p.t, o.here, "a task came before its values")
	require.Positive(p.t, o.held, "a value was let go before its task came")
	return wire.Value{Kind: wire.Inline, Data: []byte("here")}
}

func (p *process) LetGo(o *object) { o.held-- }
func (p *process) Ending()         { p.ending = true }

func (p *process) Send(add func(dst []byte) []byte) {
	h, _, rest, err := wire.Next(add(nil))
	require.NoError(p.t, err)
	require.Empty(p.t, rest)
	switch {
	case h.Type == wire.Yielded:
		p.stopped = false
		p.yielded++
	case h.Type == wire.TaskType && p.stopped:
		p.dropped = append(p.dropped, h.Corr)
	case h.Type == wire.TaskType:
		p.got = append(p.got, h.Corr)
	}
}

func (o *object) arrive() {
	o.here = true
	waiting := o.waiting
	o.waiting = nil
	for _, f := range waiting {
		f.Arrived()
	}
}

func (p *process) send(frame []byte) {
	h, body, _, err := wire.Next(frame)
	require.NoError(p.t, err)
	require.NoError(p.t, p.relay.Frame(h, body, 1))
	for i := range body {
		body[i] = 0xff // the buffer is used again
	}
}

// task is one with values from elsewhere.
func task(number uint64, id yr.ID, objects ...yr.ID) []byte {
	t := wire.Task{ID: id, NVals: len(objects), Returns: 1, Args: []byte("arguments")}
	dst, at := wire.AppendTask(nil, 0, number, &t)
	for _, o := range objects {
		v := wire.AwayValue(wire.Source{ID: o, Size: 1 << 20})
		dst = wire.AppendValue(dst, &v, true)
	}
	return wire.EndTask(dst, at, &t, &wire.Tail{})
}

// TestTasksComeInOrderWithTheirValues has an owner send tasks to a process whose values arrive in
// any order, and the process stop, go on and answer at any time.
func TestTasksComeInOrderWithTheirValues(t *testing.T) {
	answered := 0
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		p := &process{t: t, objects: make(map[yr.ID]*object)}
		p.relay = remote.NewRelay[*object](p)
		ids := make([]yr.ID, 6)
		for i := range ids {
			ids[i] = yr.NewID()
			p.objects[ids[i]] = &object{here: i == 0}
		}
		tasks := map[uint64]yr.ID{}
		next := uint64(0)
		for range 200 {
			switch random.IntN(8) {
			case 0, 1, 2, 3:
				next++
				tasks[next] = yr.NewID()
				p.send(task(next, tasks[next], ids[:random.IntN(3)*random.IntN(3)]...))
			case 4:
				p.objects[ids[random.IntN(len(ids))]].arrive()
			case 5, 6:
				if len(p.got) == 0 {
					continue
				}
				held, known := p.relay.Answered(p.got[0], tasks[p.got[0]])
				require.True(t, known)
				p.relay.LetGo(held)
				p.got = p.got[1:]
				answered++
			case 7: // the process keeps what it is at; its owner hears of it, and sends the rest again
				if p.stopped {
					p.send(wire.AppendEmpty(nil, wire.Yielded, 0))
					continue
				}
				after := p.relay.Last()
				if len(p.got) > 0 {
					after = p.got[0]
					p.got = p.got[:1]
				}
				p.stopped = true
				p.relay.Stopped(after)
			}
			require.True(t, slices.IsSorted(p.got), "seed %d: out of order", seed)
			require.Empty(t, p.dropped, "seed %d: a task came to a process that had stopped", seed)
			require.Equal(t, len(p.got), p.relay.Len())
		}
		for _, o := range p.objects {
			o.arrive()
		}
		if !p.stopped {
			p.send(task(next+1, yr.NewID()))
			require.Equal(t, next+1, p.relay.Last(), "seed %d: a task waits behind others that wait for nothing", seed)
		}
		p.relay.End()
		for _, o := range p.objects {
			require.Zero(t, o.held, "seed %d: something is held for a process that has ended", seed)
		}
	}
	require.Greater(t, answered, 500)
}

func TestAProcessThatSurvivedKnowsItsTasksByTheirCalls(t *testing.T) {
	p := &process{t: t}
	running := []yr.ID{yr.NewID(), yr.NewID()}
	p.relay = remote.ResumeRelay(p, running, 9)
	require.Equal(t, uint64(9), p.relay.Last())
	require.True(t, p.relay.Has(8), "its number was forgotten")
	_, known := p.relay.Answered(8, running[0])
	require.True(t, known)
	_, known = p.relay.Answered(7, yr.NewID())
	require.True(t, known, "a result that is said again goes to its owner")
	for id := range p.relay.Running() {
		require.Equal(t, running[1], id)
	}
	require.Equal(t, 1, p.relay.Len())
}

func TestAResultThatNobodyAskedForIsNotKnown(t *testing.T) {
	p := &process{t: t}
	p.relay = remote.NewRelay[*object](p)
	p.send(task(1, yr.NewID()))
	_, known := p.relay.Answered(2, yr.NewID())
	require.False(t, known)
	require.False(t, p.relay.Has(2))
}

func TestTheOwnerEndsAProcess(t *testing.T) {
	p := &process{t: t}
	p.relay = remote.NewRelay[*object](p)
	p.send(wire.AppendEmpty(nil, wire.Shutdown, 0))
	require.True(t, p.ending)
}

func TestARestartedOwnerNumbersItsTasksFromTheLastThatWasGiven(t *testing.T) {
	slow := yr.NewID()
	p := &process{t: t, objects: map[yr.ID]*object{slow: {}}}
	p.relay = remote.NewRelay[*object](p)
	p.send(task(1, yr.NewID()))
	p.send(task(2, yr.NewID(), slow))
	p.stopped = true
	p.relay.Stopped(1)

	p.relay.OwnerRestarted()
	p.send(task(p.relay.Last()+1, yr.NewID()))
	p.objects[slow].arrive()
	require.Equal(t, []uint64{1, 2}, p.got)
	require.Zero(t, p.objects[slow].held)
}

func TestEveryStopIsAcknowledgedOnceWhenTheOwnerRestarts(t *testing.T) {
	p := &process{t: t}
	p.relay = remote.NewRelay[*object](p)
	for range 3 {
		p.relay.Stopped(0)
	}
	p.send(wire.AppendEmpty(nil, wire.Yielded, 0))
	p.relay.OwnerRestarted()
	p.relay.OwnerRestarted()
	require.Equal(t, 3, p.yielded)
}
