package balance

// Evictable values go to other nodes' free memory before they are evicted.

import (
	"context"
	"sync"
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// offloadPatience is how long eviction waits for a round that moves nothing. Writers wait five times as long.
const offloadPatience = time.Second

// Offloader moves evictable values on request. Its methods are safe for concurrent use.
type Offloader struct {
	memory   *Memory
	requests chan uint64

	mu        sync.Mutex
	fruitless bool      // the last round has moved nothing
	began     time.Time // of the running round; zero if there is none
}

// NewOffloader returns an Offloader that does nothing until Run.
func NewOffloader(m *Memory) *Offloader { return &Offloader{memory: m, requests: make(chan uint64, 1)} }

// Request asks for bytes to be moved, and reports whether that is worth waiting for. It never blocks.
func (o *Offloader) Request(bytes uint64) bool {
	select {
	case o.requests <- bytes:
	default:
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.fruitless && (o.began.IsZero() || time.Since(o.began) < offloadPatience)
}

// Run serves requests until ctx ends.
func (o *Offloader) Run(ctx context.Context) {
	defer o.update(func() { o.fruitless = true })
	for {
		select {
		case <-ctx.Done():
			return
		case want := <-o.requests:
			want = min(want, batchBytes) // a short round shows soon whether other nodes take anything
			o.update(func() { o.began = time.Now() })
			moved := o.memory.give(ctx, onlyEvictable, func(_ yr.StoreView, moved uint64) uint64 { return want - min(want, moved) })
			o.update(func() { o.began, o.fruitless = time.Time{}, moved == 0 })
			if moved == 0 {
				retry.Sleep(ctx, fruitlessDelay)
			}
		}
	}
}

func (o *Offloader) update(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
}
