// Package audit keeps the log of who changed what, in the records.
package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/listing"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Limits.
const (
	DefaultKeep = 100_000 // entries; each node removes the older ones after writing a tenth of that
	Retention   = 90 * 24 * time.Hour
	MaxText     = 512    // bytes of each text in an entry
	MaxWaiting  = 10_000 // entries that a node holds while it cannot reach the records
)

const (
	prefix    = "audit/" // followed by an inverted timestamp, so that the newest sorts first; the value is an Entry as JSON
	maxBatch  = 50
	writeWait = time.Second // the longest wait of Add, and the delay between attempts
)

// Entry is one change, or one refused attempt.
type Entry struct {
	Time    time.Time   `json:"time"`
	Node    yr.Node     `json:"node"`           // the node that received the request
	Who     string      `json:"who"`            // a token's ID, "cluster token", "uid N", "local user", "node NAME" or "anonymous"
	Name    string      `json:"name,omitempty"` // of the token
	Role    tokens.Role `json:"role"`
	Tenant  yr.Tenant   `json:"tenant,omitempty"` // the token's tenant; for an administrator, the tenant that the request names
	From    string      `json:"from,omitempty"`   // the client's address
	Method  string      `json:"method"`
	Path    string      `json:"path"`              // with the query
	Subject string      `json:"subject,omitempty"` // what was changed, where the path does not say it
	Status  int         `json:"status"`
	Lost    int64       `json:"lost,omitempty"` // earlier entries of this node that could not be stored
}

// Page is a part of the log. Next is the `from` of the next part.
type Page struct {
	Items []Entry `json:"items"`
	Next  string  `json:"next,omitempty"`
}

// Options configure a Log.
type Options struct {
	Records durable.Store
	Node    yr.Node
	Keep    int // 0: DefaultKeep
	Log     zerolog.Logger
}

// Log is the cluster's audit log as one node writes and reads it. It is safe for concurrent use.
type Log struct {
	opt       Options
	waiting   chan pending
	needsTrim chan struct{} // signals that the log may be longer than Keep
	byTenant  *listing.Records[yr.Tenant]
	lost      atomic.Int64
	stop      context.CancelFunc
	running   sync.WaitGroup
}

type pending struct {
	write  durable.Write
	stored chan struct{}
}

// New makes a closed Log.
func New(o Options) *Log {
	o.Keep = cmp.Or(o.Keep, DefaultKeep)
	return &Log{
		opt: o, waiting: make(chan pending, MaxWaiting), needsTrim: make(chan struct{}, 1),
		byTenant: newListByTenant(o.Records),
	}
}

// Open starts the writer.
func (l *Log) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.running.Go(func() { l.write(ctx) })
	l.running.Go(func() { l.byTenant.Run(ctx) })
	l.running.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-l.needsTrim:
				_ = l.trim(ctx) // the next trim catches up
			}
		}
	})
	return nil
}

// Close stops the writer. Entries that still wait go to the daemon's log.
func (l *Log) Close(context.Context) error {
	if l.stop != nil {
		l.stop()
	}
	l.running.Wait()
	for len(l.waiting) > 0 {
		l.logDropped((<-l.waiting).write)
	}
	return nil
}

// Write returns the record of an entry with the present time, for the transaction that makes the change itself.
func (e Entry) Write() durable.Write {
	e.Time = time.Now().UTC()
	for _, text := range []*string{&e.Path, &e.Subject, &e.Method, (*string)(&e.Tenant)} {
		if len(*text) > MaxText {
			*text = strings.ToValidUTF8((*text)[:MaxText-3], "") + "..."
		}
	}
	key := fmt.Sprintf("%s%016x%08x", prefix, math.MaxInt64-e.Time.UnixNano(), rand.Uint32()) //nolint:gosec // no secret
	value, _ := json.Marshal(e)
	return durable.Write{Key: key, Value: value, TTL: Retention}
}

// Add stores an entry. It waits up to a second for the entry to be durable; after that, the write continues in the background.
func (l *Log) Add(e Entry) {
	e.Node, e.Lost = l.opt.Node, l.lost.Swap(0)
	p := pending{e.Write(), make(chan struct{})}
	select {
	case l.waiting <- p:
	default:
		l.lost.Add(e.Lost + 1)
		l.logDropped(p.write)
		return
	}
	select {
	case <-p.stored:
	case <-time.After(writeWait):
	}
}

func (l *Log) logDropped(w durable.Write) {
	l.opt.Log.Error().RawJSON("entry", w.Value).Msg("an entry of the audit log could not be stored")
}

func (l *Log) write(ctx context.Context) {
	// A trim reads the whole log. With a random beginning, its frequency depends on neither nodes nor their restarts.
	trimEvery := l.opt.Keep / 10
	for untilTrim := rand.IntN(trimEvery + 1); ; { //nolint:gosec // no secret
		var batch []pending
		select {
		case <-ctx.Done():
			return
		case p := <-l.waiting:
			batch = append(batch, p)
		}
		for len(batch) < maxBatch && len(l.waiting) > 0 {
			batch = append(batch, <-l.waiting)
		}
		l.store(ctx, batch)
		untilTrim -= len(batch)
		if untilTrim < 0 {
			untilTrim = trimEvery
			select {
			case l.needsTrim <- struct{}{}:
			default:
			}
		}
	}
}

// store retries until the write succeeds or the node stops. The writes are idempotent.
func (l *Log) store(ctx context.Context, batch []pending) {
	var txn durable.Txn
	for _, p := range batch {
		txn.Do = append(txn.Do, p.write)
	}
	for {
		attempt, cancel := context.WithTimeout(ctx, 10*writeWait)
		_, err := l.opt.Records.Apply(attempt, txn)
		cancel()
		if err == nil {
			for _, p := range batch {
				close(p.stored)
			}
			return
		}
		if !retry.Sleep(ctx, writeWait) {
			for _, w := range txn.Do {
				l.logDropped(w)
			}
			return
		}
	}
}

// trim removes the entries beyond Keep: the oldest ones of the tenants that have the most. Administrators count as one tenant.
func (l *Log) trim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	keys, counts := map[yr.Tenant][]string{}, map[yr.Tenant]int64{}
	for r, err := range durable.All(ctx, l.opt.Records, prefix) {
		if err != nil {
			return err
		}
		var e struct {
			Role   tokens.Role `json:"role"`
			Tenant yr.Tenant   `json:"tenant"`
		}
		if json.Unmarshal(r.Value, &e) != nil || e.Role == tokens.Admin {
			e.Tenant = ""
		}
		keys[e.Tenant] = append(keys[e.Tenant], r.Key)
		counts[e.Tenant]++
	}
	var old []durable.Write
	level, spare := share.Level(counts, int64(l.opt.Keep)), int64(l.opt.Keep)
	for tenant, newestFirst := range keys {
		kept := min(level, counts[tenant])
		spare -= kept
		for _, key := range newestFirst[kept:] {
			old = append(old, durable.Write{Key: key, Delete: true})
		}
	}
	slices.SortFunc(old, func(a, b durable.Write) int { return cmp.Compare(a.Key, b.Key) })
	old = old[min(spare, int64(len(old))):] // the level is rounded down
	for len(old) > 0 {
		n := min(len(old), durable.MaxTxn)
		if _, err := l.opt.Records.Apply(ctx, durable.Txn{Do: old[:n]}); err != nil {
			return err
		}
		old = old[n:]
	}
	return nil
}
