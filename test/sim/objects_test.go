package sim

// Objects: programs put them or have functions make them, keep them through faults, pass them to functions on any node,
// and read them at last. Now and then a program asks one node for nearly all of its memory, so they are spilled.

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/crc32"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"yr/pkg/edition"
	sdk "yr/sdk/go/yr"
)

const keptObjects = 24

type objectLoad struct {
	*simulation

	mu   sync.Mutex
	kept []*keptObject // that no operation is using, oldest first
}

type keptObject struct {
	ref    *sdk.Ref
	number int
	owner  *program
}

// objectBytes returns the content of the object with a number. One in six is small enough to travel inline.
func objectBytes(number int) []byte {
	data := make([]byte, 70<<10+number%7<<12)
	if number%6 == 0 {
		data = data[:500]
	}
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(number)) //nolint:gosec // positive
	_, _ = rand.NewChaCha8(seed).Read(data)
	return data
}

// newObjectLoad begins with objects that are spilled, and checks that some come back from the disk.
func newObjectLoad(s *simulation) *objectLoad {
	l, ctx := &objectLoad{simulation: s}, s.t.Context()
	owner, maker := s.all()[0], s.all()[1]
	s.quickWork.Store(true)
	defer s.quickWork.Store(false)
	for i := range keptObjects {
		check(l.create(ctx, 1<<20+i, owner, maker))
	}
	maker.demandMemory(ctx)
	for range keptObjects / 2 {
		check(l.finish(ctx, l.take(0), maker))
	}
	if counters, err := maker.counters(ctx); counters["restored_bytes_total"] == 0 {
		s.violationf("no object was spilled and restored: %v %v", counters, err)
	}
	return l
}

func (l *objectLoad) operate(ctx context.Context, number int) error {
	if o := l.take(keptObjects); o != nil {
		if err := l.finish(ctx, o, l.anyNode()); err != nil {
			return err
		}
	}
	maker := l.all()[1]
	if l.random.intN(6) == 0 && maker.current().usable {
		maker.demandMemory(ctx)
	}
	owner := l.anyNode()
	if number%5 == 0 || !maker.current().usable {
		maker = l.anyNode()
	}
	return l.create(ctx, number, owner, maker)
}

// demandMemory has a program wait briefly for a buffer that needs the whole store, or the tenant's whole share of it.
// The node then spills objects, drops copies, and has its processes return slabs.
func (n *node) demandMemory(ctx context.Context) {
	size := 46 << 20 // of 48 MiB, the table of keys takes one, and the kept objects need more than the rest
	if c := n.cluster.chosen; c.tenant != "" && c.edition().Has(edition.TenantShares) {
		size = 24 << 20
	}
	note := func(d *deaths) { d.of(n.name).lackedMemory = time.Now() }
	n.cluster.observe(note)
	defer n.cluster.observe(note)
	p := n.startProgram(n.current().parent)
	defer p.end()
	err := p.use(ctx, func(ctx context.Context, c *sdk.Client) error {
		ctx, cancel := context.WithTimeout(ctx, 30*time.Millisecond)
		defer cancel()
		buffer, err := c.Data().Create(ctx, "buffer", size)
		if err == nil {
			buffer.Discard()
		}
		return err
	})
	n.cluster.tracef("memory was demanded: %v", err)
}

// near prefers a node.
func near(n *node) sdk.InvokeOptions {
	if n == nil {
		return sdk.InvokeOptions{}
	}
	return sdk.InvokeOptions{Affinities: []sdk.Affinity{{Tests: []sdk.LabelTest{{Key: "NODE_ID", Values: []string{string(n.name)}}}}}}
}

func (l *objectLoad) create(ctx context.Context, number int, owner, maker *node) error {
	return owner.withProgram(func(p *program) error {
		return p.use(ctx, func(ctx context.Context, c *sdk.Client) (err error) {
			o := &keptObject{number: number, owner: p}
			if maker == owner {
				if o.ref, err = c.Put(ctx, objectBytes(number)); err != nil {
					return err
				}
			} else {
				o.ref = c.Function("work", "make").With(near(maker)).Call(ctx, number)
				if err := o.ref.Wait(ctx); err != nil {
					o.ref.Release()
					return err
				}
			}
			l.tracef("object %d is %s of %s", number, o.ref.ObjectID(), owner.name)
			l.keep(o)
			return nil
		})
	})
}

func (l *objectLoad) keep(o *keptObject) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.kept = append(l.kept, o)
}

// take returns the oldest object if there are more than so many, and otherwise nil.
func (l *objectLoad) take(leave int) *keptObject {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.kept) <= leave {
		return nil
	}
	o := l.kept[0]
	l.kept = l.kept[1:]
	return o
}

// finish has a function and the owner read an object. If that fails, the object is kept for another try: the Go SDK
// has every result copied to its node, so no object may be lost while its program runs.
func (l *objectLoad) finish(ctx context.Context, o *keptObject, reader *node) error {
	want := objectBytes(o.number)
	err := o.owner.use(ctx, func(ctx context.Context, c *sdk.Client) error {
		sum := c.Function("work", "checksum").With(near(reader)).Call(ctx, o.ref)
		if err := (callLoad{l.simulation}).expect(ctx, sum, int(crc32.ChecksumIEEE(want))); err != nil {
			return err
		}
		got, err := sdk.Get[[]byte](ctx, o.ref)
		if err == nil && !bytes.Equal(got, want) && !o.owner.ended() {
			l.violationf("object %d has wrong bytes on %s", o.number, o.owner.node.name)
		}
		return err
	})
	l.tracef("object %d was read: %v", o.number, err)
	if err != nil && !o.owner.ending() {
		l.keep(o)
		return err
	}
	o.ref.Release()
	return nil
}

func (l *objectLoad) verify() {
	l.confirm("all objects can be read", func(ctx context.Context) error {
		for o := l.take(0); o != nil; o = l.take(0) {
			if err := l.finish(ctx, o, l.anyNode()); err != nil {
				return err
			}
		}
		return nil
	})
}

// A preferred node may be refused, so all kept objects can be results that were made on their owner's node.
func TestTheKeptObjectsFitIntoTheStoreOfTheirOwner(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		check(l.all()[0].inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			for number := range keptObjects + maxInFlight {
				ref := c.Function("work", "make").Call(ctx, number)
				defer ref.Release()
				if err := ref.Wait(ctx); err != nil {
					l.violationf("object %d was not made: %v", number, err)
				}
			}
			return nil
		}))
	})
}
