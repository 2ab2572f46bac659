package secondlevel

import (
	"context"
	"io"
	"sync"

	"yr/pkg/yr"
)

// gate is the shelf of a cluster's area. It rejects all operations before the area is known, or after another cluster has taken it.
type gate struct {
	mu     sync.Mutex
	behind shelf
	closed error // why the area is unavailable
}

func (g *gate) set(behind shelf, closed error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.behind, g.closed = behind, closed
}

func (g *gate) pass() (shelf, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.behind, g.closed
}

func (g *gate) write(ctx context.Context, slot yr.Slot, name string, version uint64, from *io.SectionReader) error {
	s, err := g.pass()
	if err != nil {
		return err
	}
	return s.write(ctx, slot, name, version, from)
}

func (g *gate) draft(ctx context.Context, slot yr.Slot, name string, from *io.SectionReader) (*draft, error) {
	s, err := g.pass()
	if err != nil {
		return nil, err
	}
	return s.draft(ctx, slot, name, from)
}

func (g *gate) open(ctx context.Context, slot yr.Slot, name string, version uint64, most int64) (kept, error) {
	s, err := g.pass()
	if err != nil {
		return nil, err
	}
	return s.open(ctx, slot, name, version, most)
}

func (g *gate) list(ctx context.Context, slot yr.Slot, name string) ([]uint64, error) {
	s, err := g.pass()
	if err != nil {
		return nil, err
	}
	return s.list(ctx, slot, name)
}

func (g *gate) remove(ctx context.Context, slot yr.Slot, name string, versions []uint64, all bool) error {
	s, err := g.pass()
	if err != nil {
		return err
	}
	return s.remove(ctx, slot, name, versions, all)
}

func (g *gate) all(ctx context.Context, first, last yr.Slot, f func(slot yr.Slot, name string, versions []uint64)) error {
	s, err := g.pass()
	if err != nil {
		return err
	}
	return s.all(ctx, first, last, f)
}
