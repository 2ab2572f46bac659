// Package audit keeps the log of who changed what, in the records.
package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Limits.
const (
	DefaultKeep = 100_000 // entries; each node removes the older ones after writing a hundredth of that
	Retention   = 90 * 24 * time.Hour
	MaxText     = 512    // bytes of each text in an entry
	MaxWaiting  = 10_000 // entries that a node holds while it cannot reach the records
)

const (
	prefix   = "audit/" // the time, counted down so that the newest comes first: an Entry as JSON
	maxBatch = 50
	patience = time.Second // of Add, and between attempts
)

// Entry is one change, or one refused attempt.
type Entry struct {
	Time    time.Time   `json:"time"`
	Node    yr.Node     `json:"node"`           // that took the request
	Who     string      `json:"who"`            // a token's ID, "cluster token", "uid N", "local user" or "anonymous"
	Name    string      `json:"name,omitempty"` // of the token
	Role    tokens.Role `json:"role"`
	Tenant  yr.Tenant   `json:"tenant,omitempty"` // of the token; for an administrator, the one that the request names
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
	opt     Options
	waiting chan pending
	long    chan struct{} // the log may be longer than Keep
	lost    atomic.Int64
	stop    context.CancelFunc
	running sync.WaitGroup
}

type pending struct {
	write  durable.Write
	stored chan struct{}
}

// New makes a closed Log.
func New(o Options) *Log {
	o.Keep = cmp.Or(o.Keep, DefaultKeep)
	return &Log{opt: o, waiting: make(chan pending, MaxWaiting), long: make(chan struct{}, 1)}
}

// Open starts the writer.
func (l *Log) Open(context.Context) error {
	life, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.running.Go(func() { l.write(life) })
	l.running.Go(func() {
		for life.Err() == nil {
			select {
			case <-life.Done():
			case <-l.long:
				_ = l.trim(life) // the next time makes up for it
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
		l.giveUp((<-l.waiting).write)
	}
	return nil
}

// Add stores an entry. It returns when the entry is durable, or after a second; then it is stored later.
func (l *Log) Add(e Entry) {
	e.Time, e.Node, e.Lost = time.Now().UTC(), l.opt.Node, l.lost.Swap(0)
	for _, text := range []*string{&e.Path, &e.Subject, &e.Method, (*string)(&e.Tenant)} {
		if len(*text) > MaxText {
			*text = strings.ToValidUTF8((*text)[:MaxText-3], "") + "..."
		}
	}
	key := fmt.Sprintf("%s%016x%08x", prefix, math.MaxInt64-e.Time.UnixNano(), rand.Uint32()) //nolint:gosec // no secret
	p := pending{durable.Write{Key: key, TTL: Retention}, make(chan struct{})}
	p.write.Value, _ = json.Marshal(e)
	select {
	case l.waiting <- p:
	default:
		l.lost.Add(e.Lost + 1)
		l.giveUp(p.write)
		return
	}
	select {
	case <-p.stored:
	case <-time.After(patience):
	}
}

func (l *Log) giveUp(w durable.Write) {
	l.opt.Log.Error().RawJSON("entry", w.Value).Msg("an entry of the audit log could not be stored")
}

func (l *Log) write(life context.Context) {
	for untilTrim := 0; ; {
		var batch []pending
		select {
		case <-life.Done():
			return
		case p := <-l.waiting:
			batch = append(batch, p)
		}
		for len(batch) < maxBatch && len(l.waiting) > 0 {
			batch = append(batch, <-l.waiting)
		}
		l.store(life, batch)
		if untilTrim -= len(batch); untilTrim < 0 {
			untilTrim = l.opt.Keep / 100
			select {
			case l.long <- struct{}{}:
			default:
			}
		}
	}
}

// store tries until the node stops. Writing a key twice does no harm.
func (l *Log) store(life context.Context, batch []pending) {
	var txn durable.Txn
	for _, p := range batch {
		txn.Do = append(txn.Do, p.write)
	}
	for {
		ctx, cancel := context.WithTimeout(life, 10*patience)
		_, err := l.opt.Records.Apply(ctx, txn)
		if cancel(); err == nil {
			for _, p := range batch {
				close(p.stored)
			}
			return
		}
		if !retry.Sleep(life, patience) {
			for _, w := range txn.Do {
				l.giveUp(w)
			}
			return
		}
	}
}

// trim removes the entries beyond Keep.
func (l *Log) trim(life context.Context) error {
	ctx, cancel := context.WithTimeout(life, time.Minute)
	defer cancel()
	var old []durable.Write
	n := 0
	for r, err := range durable.All(ctx, l.opt.Records, prefix) {
		if err != nil {
			return err
		}
		if n++; n > l.opt.Keep {
			old = append(old, durable.Write{Key: r.Key, Delete: true})
		}
	}
	for len(old) > 0 {
		n = min(len(old), durable.MaxTxn)
		if _, err := l.opt.Records.Apply(ctx, durable.Txn{Do: old[:n]}); err != nil {
			return err
		}
		old = old[n:]
	}
	return nil
}

// Read returns up to limit entries of a tenant (empty: of all), the newest first.
func (l *Log) Read(ctx context.Context, tenant yr.Tenant, from string, limit int) (Page, error) {
	found := Page{Items: []Entry{}}
	for from = prefix + from[:min(len(from), MaxText)]; ; {
		page, err := l.opt.Records.Range(ctx, from, durable.PrefixEnd(prefix), 0)
		if err != nil {
			return found, yr.Wrap("read the audit log", yr.Communication, err)
		}
		for _, r := range page.Records {
			var e Entry
			if err := json.Unmarshal(r.Value, &e); err != nil {
				return found, yr.E("read the audit log", yr.Internal, "record %q is damaged: %v", r.Key, err)
			}
			if from = r.Key + "\x00"; tenant != "" && e.Tenant != tenant {
				continue
			}
			if len(found.Items) == limit {
				found.Next = r.Key[len(prefix):]
				return found, nil
			}
			found.Items = append(found.Items, e)
		}
		if !page.More {
			return found, nil
		}
	}
}
