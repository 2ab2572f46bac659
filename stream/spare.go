package stream

import (
	"slices"
	"time"

	"yr/pkg/share"
	"yr/pkg/yr"
	"yr/store"
)

// Pages that became empty are kept for a while: writing one again costs a copy, while a
// new one costs page faults here, and a mapping in every consumer.

const (
	// spareTime is how long a page is kept for the next stream that needs one.
	spareTime = time.Second
	// spareBytes bounds the pages that are kept.
	spareBytes = 64 << 20
)

type spare struct {
	Page
	since time.Time
}

// page finds or makes memory of size bytes.
func (b *Broker) page(payer store.Payer, size uint64) (Page, error) {
	for i, p := range slices.Backward(b.spares) {
		if p.Place.Length == size && p.tenant == payer.Tenant {
			b.spares = slices.Delete(b.spares, i, i+1)
			return p.Page, nil
		}
	}
	p, err := b.host.Page(payer, size)
	if err != nil && len(b.spares) > 0 && !share.IsRefusal(err) {
		b.Trim()
		p, err = b.host.Page(payer, size)
	}
	p.tenant = payer.Tenant
	return p, err
}

// free keeps a page, or gives it back.
func (b *Broker) free(p *page) {
	if p.single || p.small || p.Place.Length > spareBytes {
		b.host.Free(p.Place)
		return
	}
	if !b.aging {
		b.aging = true
		b.after(spareTime, b.age)
	}
	b.spares = append(b.spares, spare{p.Page, b.host.Now()})
	total := uint64(0)
	for i, s := range slices.Backward(b.spares) {
		if total += s.Place.Length; total > spareBytes {
			b.drop(i + 1)
			return
		}
	}
}

// age gives back what nobody needed for spareTime.
func (b *Broker) age() {
	n := 0
	for n < len(b.spares) && b.host.Now().Sub(b.spares[n].since) >= spareTime {
		n++
	}
	b.drop(n)
	if b.aging = len(b.spares) > 0; b.aging {
		b.after(spareTime, b.age)
	}
}

// Trim gives back all memory that no stream needs.
func (b *Broker) Trim() {
	for _, s := range b.streams {
		s.freeEmptyPage()
		if len(s.pages) == 0 {
			s.pageSize = 0
		}
	}
	b.drop(len(b.spares))
}

// TrimOf is Trim for the streams of one tenant.
func (b *Broker) TrimOf(tenant yr.Tenant) {
	for k, s := range b.streams {
		if k.Tenant == tenant {
			s.freeEmptyPage()
		}
	}
	b.spares = slices.DeleteFunc(b.spares, func(p spare) bool {
		if p.tenant == tenant {
			b.host.Free(p.Place)
		}
		return p.tenant == tenant
	})
}

func (b *Broker) drop(n int) {
	for _, p := range b.spares[:n] {
		b.host.Free(p.Place)
	}
	b.spares = slices.Delete(b.spares, 0, n)
}
