package logs

// Copies the output of this node's service instances into the history. Workers write to files and never wait for this.

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/session"
	"yr/pkg/yr"
)

const (
	// readInterval is the precision of the lines' times.
	readInterval = 500 * time.Millisecond
	// storeInterval separates the writes of a node to the records.
	storeInterval = 2 * time.Second
	storeTimeout  = time.Second
	// MaxPending is how much of a function's output waits for the next write. The oldest lines beyond it are left out.
	MaxPending = 128 << 10
	// entryOverhead is about the size of an Entry without its text.
	entryOverhead = 128
	// trimEvery is after how many bytes a history is trimmed on average, however many nodes write them.
	trimEvery = HistoryBytes / 16
	maxSweeps = 16 // in one interval

	cursorFile = "stored-output.json" // lets the daemon go on after a crash
)

// Collector stores logs in the records. Set the exported fields, and call Open.
type Collector struct {
	Reader
	Records   durable.Store
	Node      yr.Node
	Temporary bool // the logs of all workers end with the machine, so their last parts are stored too

	cancel  context.CancelFunc
	running sync.WaitGroup

	turn    chan struct{} // has an element while the fields below are in use
	cursor  Cursor
	pending map[yr.URN]*backlog // by function, without a version
	tails   map[string]File     // as they were when they were stored
}

// backlog is output that is not stored yet.
type backlog struct {
	entries []httpapi.LogEntry
	bytes   int
	key     string // of a write that may have failed; the next attempt replaces it
}

func (b *backlog) add(e httpapi.LogEntry) {
	if excess := len(e.Text) + entryOverhead - MaxPending; excess > 0 {
		excess += strings.IndexByte(e.Text[excess:len(e.Text)-1], '\n') + 1
		e.Text, e.Skipped = e.Text[excess:], excess
	}
	b.entries, b.bytes = append(b.entries, e), b.bytes+len(e.Text)+entryOverhead
	for b.bytes > MaxPending {
		oldest := b.entries[0]
		b.entries, b.bytes = b.entries[1:], b.bytes-len(oldest.Text)-entryOverhead
		b.entries[0].Skipped += oldest.Skipped + len(oldest.Text)
	}
}

// Open starts to collect.
func (c *Collector) Open(context.Context) error {
	c.turn, c.pending = make(chan struct{}, 1), map[yr.URN]*backlog{}
	if text, err := os.ReadFile(filepath.Join(c.Dir, cursorFile)); err == nil {
		_ = json.Unmarshal(text, &c.cursor) // without it, some lines are stored twice
	}
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.running.Go(func() {
		for age := readInterval; retry.SleepUntilTick(ctx, readInterval); age += readInterval {
			c.step(ctx, age%storeInterval == 0, age%tailsInterval == 0)
		}
	})
	return nil
}

// Close stores what the workers have printed last.
func (c *Collector) Close(ctx context.Context) error {
	c.cancel()
	c.running.Wait()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	c.step(ctx, true, true)
	return nil
}

// Flush stores the services' output so far.
func (c *Collector) Flush(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	c.step(ctx, true, false)
}

// DropTenant discards the output of a removed tenant that is not stored yet. Its files must have been deleted.
func (c *Collector) DropTenant(ctx context.Context, tenant yr.Tenant) error {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	maps.DeleteFunc(c.pending, func(u yr.URN, _ *backlog) bool { return u.Tenant == tenant })
	return nil
}

// step ignores errors. What was not stored stays pending, and the history shows where output is left out.
func (c *Collector) step(ctx context.Context, store, storeTails bool) {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return
	}
	c.read()
	ctx, cancel := context.WithTimeout(ctx, 5*storeTimeout)
	defer cancel()
	if store && len(c.pending) > 0 && c.store(ctx) == nil {
		text, _ := json.Marshal(c.cursor)
		_ = os.WriteFile(filepath.Join(c.Dir, cursorFile), text, 0o600)
	}
	if storeTails && c.Temporary {
		c.storeTails(ctx)
	}
}

func (c *Collector) read() {
	for sweep, more := 0, true; sweep < maxSweeps && more; sweep++ {
		pieces, text, _ := c.Sweep(session.ServicesRoll, &c.cursor) // the other workers are read despite an error
		more = len(text) >= sweepBytes/2
		for _, p := range pieces {
			u, err := yr.ParseURN(p.Class)
			e := httpapi.LogEntry{Time: time.Now().UTC(), Worker: p.Worker, Version: u.Version, Release: p.Release, Stream: p.Stream}
			e.Text, text, u.Version = string(text[:p.Size]), text[p.Size:], ""
			if err != nil {
				continue
			}
			if c.pending[u] == nil {
				c.pending[u] = &backlog{}
			}
			c.pending[u].add(e)
		}
	}
}

func (c *Collector) store(ctx context.Context) (failures error) {
	for u, b := range c.pending {
		key := historyOf(u) + timeKey(time.Now()) + "-" + string(c.Node)
		value, _ := json.Marshal(b.entries)
		txn := durable.Txn{Do: []durable.Write{{Key: key, Value: value, TTL: historyAge}}}
		if b.key != "" && b.key != key {
			txn.Do = append(txn.Do, durable.Write{Key: b.key, Delete: true})
		}
		if _, err := c.Records.Apply(ctx, txn); err != nil {
			b.key, failures = key, errors.Join(failures, err)
			continue
		}
		delete(c.pending, u)
		if rand.IntN(trimEvery) < len(value) { //nolint:gosec // no secret
			_ = trimHistory(ctx, c.Records, u) // a later write tries again
		}
	}
	return failures
}
