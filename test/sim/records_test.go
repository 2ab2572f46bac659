package sim

// Records: counters that all nodes increment by compare and set.

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"yr/sdk/go/records"
	sdk "yr/sdk/go/yr"
)

const counters = 2

type recordLoad struct {
	*simulation

	mu      sync.Mutex
	highest [counters]int         // count that was acknowledged or read
	writers [counters]map[int]int // by count: the operation that wrote it
	refused map[int]bool          // operations that were told that they have written nothing
}

func newRecordLoad(s *simulation) *recordLoad {
	return &recordLoad{simulation: s, writers: [counters]map[int]int{{}, {}}, refused: map[int]bool{}}
}

func (l *recordLoad) operate(ctx context.Context, number int) error {
	counter := l.random.intN(counters)
	return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		count, revision, err := l.read(ctx, c, counter)
		if err != nil {
			return err
		}
		_, err = c.Records().Put(ctx, fmt.Sprint("counter-", counter), fmt.Append(nil, count+1, number), records.At(revision))
		l.mu.Lock()
		defer l.mu.Unlock()
		switch {
		case err == nil:
			l.observe(counter, count+1, number)
		case !errors.Is(err, records.ErrUnknown):
			l.refused[number] = true
			if l.writers[counter][count+1] == number {
				l.violationf("record operation %d was applied, and failed with: %v", number, err)
			}
		}
		if errors.Is(err, records.ErrChanged) {
			return nil
		}
		return err
	})
}

func (l *recordLoad) read(ctx context.Context, c *sdk.Client, counter int) (count int, _ records.Revision, _ error) {
	l.mu.Lock()
	least := l.highest[counter]
	l.mu.Unlock()
	r, err := c.Records().Get(ctx, fmt.Sprint("counter-", counter))
	if err != nil && !errors.Is(err, records.ErrNotFound) {
		return 0, 0, err
	}
	var writer int
	_, _ = fmt.Sscan(string(r.Value), &count, &writer)
	if count < least {
		l.violationf("record counter-%d was read as %d after it had been %d", counter, count, least)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.observe(counter, count, writer)
	return count, r.Revision, nil
}

func (l *recordLoad) observe(counter, count, writer int) {
	if other, known := l.writers[counter][count]; known && other != writer {
		l.violationf("operations %d and %d have both set record counter-%d to %d", other, writer, counter, count)
	}
	if l.refused[writer] {
		l.violationf("record operation %d was refused, and has been applied", writer)
	}
	l.writers[counter][count], l.highest[counter] = writer, max(l.highest[counter], count)
}

func (l *recordLoad) verify() {
	for counter := range counters {
		l.confirm("the records can be read", func(ctx context.Context) error {
			return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
				_, _, err := l.read(ctx, c, counter)
				return err
			})
		})
	}
}
