package home

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"yr/pkg/durable"
)

// The loop's reads and writes. None returns an error: they wait while the records are away, and any
// failure ends the home, after which nothing is written and nobody is told of a success.

var errDeposed = errors.New("another master is the home")

// batch is the next transaction.
type batch struct {
	writes  []durable.Write
	at      map[string]int // in writes
	bytes   int
	tallies map[*queue]bool // that have changed
	after   []func()        // what may happen once it is on disk
}

func (h *Home) write(w durable.Write) {
	b := &h.batch
	b.bytes += len(w.Key) + len(w.Value)
	if i, ok := b.at[w.Key]; ok {
		b.writes[i] = w
		return
	}
	b.at[w.Key], b.writes = len(b.writes), append(b.writes, w)
}

func (h *Home) put(key string, value []byte) { h.write(durable.Write{Key: key, Value: value}) }
func (h *Home) remove(key string)            { h.write(durable.Write{Key: key, Delete: true}) }
func (h *Home) then(f func())                { h.batch.after = append(h.batch.after, f) }

// reserve commits, unless one change of one invocation surely fits. It is called where the records are consistent.
func (h *Home) reserve() { h.reserveFor(1) }

func (h *Home) reserveFor(invocations int) {
	const writesEach, spare = 4, 16
	b := &h.batch
	if len(b.writes)+len(b.tallies)+writesEach*invocations+spare > durable.MaxTxn || b.bytes > durable.MaxTxnBytes/4 {
		h.commit()
	}
}

func (h *Home) commit() {
	b := &h.batch
	for q := range b.tallies {
		h.put(tallyPrefix+q.f.Queue.Prefix(), encode(q.tally))
	}
	if len(b.writes) > 0 && h.life.Err() == nil {
		// The records seek each key, which is quicker in order.
		slices.SortFunc(b.writes, func(x, y durable.Write) int { return strings.Compare(x.Key, y.Key) })
		result, err := h.opt.Records.Apply(h.life, durable.Txn{If: []durable.Condition{{Key: h.fence, Revision: h.term}}, Do: b.writes})
		if h.check(err) && !result.OK {
			h.end(errDeposed)
		}
	}
	after := b.after
	b.writes, b.bytes, b.after = nil, 0, nil
	clear(b.at)
	clear(b.tallies)
	if h.life.Err() == nil {
		for _, f := range after {
			f()
		}
	}
}

func (h *Home) check(err error) bool {
	if err != nil {
		h.end(err)
	}
	return err == nil
}

// get reads a record as it will be after the batch.
func (h *Home) get(key string, into any) bool {
	if i, ok := h.batch.at[key]; ok {
		w := h.batch.writes[i]
		return !w.Delete && h.check(decode(durable.Record{Key: key, Value: w.Value}, into))
	}
	found, err := read(h.life, h.opt.Records, key, into)
	return h.check(err) && found
}

// exists is get for a record whose value is the user's.
func (h *Home) exists(key string) bool {
	if i, ok := h.batch.at[key]; ok {
		return !h.batch.writes[i].Delete
	}
	_, found, err := h.opt.Records.Get(h.life, key)
	return h.check(err) && found
}

// page commits, and reads records under a prefix.
func (h *Home) page(prefix, from string, limit int) durable.Page {
	h.commit()
	page, err := h.opt.Records.Range(h.life, max(prefix, from), durable.PrefixEnd(prefix), limit)
	h.check(err)
	return page
}

func (h *Home) all(prefix string) iter.Seq[durable.Record] {
	return func(yield func(durable.Record) bool) {
		for from, more := "", true; more; {
			page := h.page(prefix, from, 0)
			for _, r := range page.Records {
				if from = r.Key + "\x00"; !yield(r) {
					return
				}
			}
			more = page.More
		}
	}
}

func (h *Home) removeAll(prefix string) {
	for r := range h.all(prefix) {
		h.reserve()
		h.remove(r.Key)
	}
}
