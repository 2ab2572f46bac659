package controller

// Reading one key range for a list, newest invocation first. Cursors are made in the event loop, and used outside.

import (
	"context"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// cursor iterates over keys that end in invocation IDs. A record without a value is an index entry.
type cursor struct {
	// rank is the sort key of the next entry. Before that is read, it is a lower bound, and at the end endOfKeys.
	rank   string
	source *keyRange // outside the event loop, only its prefix may be used
	writes int       // keyRange.writes when the cursor was made
	// firstReady is the first key of the queue in a range of ready entries, and otherwise empty.
	firstReady string

	*reading // nil until the first read, which most cursors never need
}

type reading struct {
	records []durable.Record
	more    bool // entries may follow records
	size    int  // how many records the last read asked for

	first, last gap // before the first entry, and before the next one
}

func (cur cursor) Before(other cursor) bool { return cur.rank < other.rank }

// read fetches the next entries. It asks for least at first, and then for more each time, up to most.
func (cur *cursor) read(ctx context.Context, records durable.Store, least, most int) (err error) {
	isFirst := cur.reading == nil
	if isFirst {
		cur.reading = new(reading)
	}
	cur.size = min(max(least, 4*cur.size), most)
	var page durable.Page
	if prefix := cur.source.prefix; cur.firstReady == "" {
		page, err = records.Range(ctx, prefix+cur.rank, durable.PrefixEnd(prefix), cur.size)
	} else {
		page, err = cur.readBackward(ctx, records)
	}
	if err != nil {
		return err
	}
	cur.records, cur.more = page.Records, page.More
	cur.advance(cur.rank)
	if isFirst {
		cur.first = cur.last
	}
	return nil
}

func (cur *cursor) pop() durable.Record {
	r := cur.records[0]
	cur.records = cur.records[1:]
	cur.advance(cur.rank + "\x00")
	return r
}

// advance sets the rank. All entries before the sort key from have been consumed.
func (cur *cursor) advance(from string) {
	switch {
	case len(cur.records) > 0:
		cur.rank = sortKeyIn(cur.records[0])
	case cur.more:
		cur.rank = from
	default:
		cur.rank = endOfKeys
	}
	cur.last = gap{from, cur.rank}
}

// readBackward returns the next ready entries. Their keys sort oldest first, and the records cannot be read backward,
// so it searches for a window of sequences that ends at the cursor and fits into one read.
func (cur *cursor) readBackward(ctx context.Context, records durable.Store) (durable.Page, error) {
	const minSize, growth = 16, 16
	size := min(max(cur.size, minSize), durable.MaxPage)
	keyAt := func(sequence tasks.Time) string { return max(cur.source.prefix+sortable(sequence), cur.firstReady) }
	newest := tasks.ID(tasks.Queue(0).Prefix() + cur.rank).Sequence()
	var crowded tasks.Time // a window that begins here has too many entries
	width := tasks.Time(size - 1)
	for oldest := tasks.Time(0); newest >= 0 && keyAt(0) < keyAt(newest+1); {
		page, err := records.Range(ctx, keyAt(oldest), keyAt(newest+1), size)
		if err != nil {
			return page, err
		}
		switch {
		case page.More && oldest < newest:
			crowded = oldest
		case page.More: // moved invocations share the sequence
			size = durable.MaxPage
		default:
			page.Records = slices.DeleteFunc(page.Records, func(r durable.Record) bool {
				return isMovedEntry(r.Key) || sortKeyIn(r) < cur.rank
			})
			if len(page.Records) > 0 {
				slices.Reverse(page.Records)
				page.More = keyAt(0) < keyAt(oldest)
				return page, nil
			}
			newest, width = oldest-1, min(width, oldest/growth)*growth
			if newest < crowded {
				crowded = 0
			}
		}
		oldest = newest - min(width, (newest-crowded)/2)
	}
	return durable.Page{}, nil
}
