// Package dsbench measures sets, gets and deletes of keys as openYuanrong's
// dsbench does: the same cases, the same workload, the same lines and tables, so
// that figures of both can be laid side by side.
//
// One process works at each node that is measured (Workload, in this file); the
// suite starts them, here or over ssh, and gathers what they say.
package dsbench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

// The actions of a workload. A prefill is a set under another name.
const (
	Set     = "set"
	Get     = "get"
	Delete  = "del"
	Prefill = "prefill"
)

// Case says how much is done, by how many.
type Case struct {
	Num     int    `json:"num"`  // keys of each node that writes
	Size    string `json:"size"` // of a value: nB, nKB, nMB, nGB or n
	Clients int    `json:"client_num"`
	Threads int    `json:"thread_num"` // of each client
	Batch   int    `json:"batch_num"`  // keys of one call
}

// Workload is what one process does at one node.
type Workload struct {
	Case
	Action string
	Worker string // HOST:PORT of the node; empty: the one of this machine
	Prefix string // of the keys
	// Workers is, for a set, which of the nodes that write this one is; for others
	// how many of them there were.
	Workers int
	// SkipLocal leaves out what the node of that number wrote; negative: nobody.
	SkipLocal int
}

// Check says what is wrong with a workload.
func (w *Workload) Check() error {
	if !slices.Contains([]string{Set, Get, Delete, Prefill}, w.Action) {
		return wrong("action %q is none of set, get, del and prefill.", w.Action)
	}
	return w.Case.Check()
}

// Result is what a workload took. Times are of one call, which is one batch.
type Result struct {
	Workload
	Keys                        int
	Mean, Least, P90, P99, Most time.Duration
	Rate                        float64 // keys a second
	MiB                         float64 // a second
}

// warmUp names the keys that are used before the clock runs.
const warmUp = "-pre-run"

// Run does the work and measures it. Every thread begins when all are ready.
func (w *Workload) Run(ctx context.Context) (*Result, error) {
	size, err := ParseSize(w.Size)
	if err != nil {
		return nil, err
	}
	clients := make([]*datasystem.Client, w.Clients)
	for i := range clients {
		options := datasystem.Options{Address: w.Worker, Edition: string(edition.Oldest)}
		if clients[i], err = datasystem.Dial(ctx, options); err != nil {
			return nil, err
		}
		defer func() { _ = clients[i].Close() }()
	}
	do := w.call(size)
	if err := do(ctx, clients[0], w.names(w.Prefix+warmUp, w.Batch)); err != nil {
		return nil, yr.Wrap("warm-up", yr.Internal, err)
	}

	keys := w.names(w.Prefix, w.Num)
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	threads := w.Clients * w.Threads
	shares := make([][]string, threads)
	for i, key := range keys {
		shares[i%threads] = append(shares[i%threads], key)
	}
	var (
		barrier = make(chan struct{})
		wg      sync.WaitGroup
		calls   = make([][]time.Duration, threads)
		failed  = make([]error, threads)
		took    time.Duration // of all threads together
		mu      sync.Mutex
	)
	for t, share := range shares {
		wg.Go(func() {
			<-barrier
			began := time.Now()
			for batch := range slices.Chunk(share, w.Batch) {
				call := time.Now()
				if failed[t] = do(ctx, clients[t%w.Clients], batch); failed[t] != nil {
					return
				}
				calls[t] = append(calls[t], time.Since(call))
			}
			mu.Lock()
			took += time.Since(began)
			mu.Unlock()
		})
	}
	close(barrier)
	wg.Wait()
	for _, err := range failed {
		if err != nil {
			return nil, yr.Wrap(w.Action, yr.Internal, err)
		}
	}
	return w.result(slices.Concat(calls...), len(keys), size, took/time.Duration(threads)), nil
}

// names are the keys that the workload is about, n of each node that writes.
func (w *Workload) names(prefix string, n int) []string {
	first, last := 0, w.Workers-1
	if w.Action == Set || w.Action == Prefill {
		first, last = w.Workers, w.Workers
	}
	var names []string
	for worker := first; worker <= last; worker++ {
		for i := range n {
			if worker != w.SkipLocal {
				names = append(names, fmt.Sprintf("%s_s%d_n%d", prefix, worker, i))
			}
		}
	}
	return names
}

// call is one call of the workload.
func (w *Workload) call(size int) func(ctx context.Context, c *datasystem.Client, keys []string) error {
	switch w.Action {
	case Get:
		return func(ctx context.Context, c *datasystem.Client, keys []string) error {
			values, err := c.GetMany(ctx, keys)
			if err != nil {
				return err
			}
			defer values.Release()
			for i := range values {
				if v := &values[i]; v.Err != nil {
					return fmt.Errorf("key %s: %w", keys[i], v.Err)
				} else if len(v.Bytes()) != size {
					return fmt.Errorf("key %s has %d bytes, not %d", keys[i], len(v.Bytes()), size)
				}
			}
			return nil
		}
	case Delete:
		return func(ctx context.Context, c *datasystem.Client, keys []string) error { return c.Delete(ctx, keys...) }
	}
	value := bytes.Repeat([]byte("a"), size)
	return func(ctx context.Context, c *datasystem.Client, keys []string) error {
		if len(keys) == 1 {
			return c.Set(ctx, keys[0], value)
		}
		pairs := make([]datasystem.Pair, len(keys))
		for i, key := range keys {
			pairs[i] = datasystem.Pair{Key: key, Value: value}
		}
		return c.SetMany(ctx, pairs)
	}
}

func (w *Workload) result(calls []time.Duration, keys, size int, took time.Duration) *Result {
	r := &Result{Workload: *w, Keys: keys}
	if len(calls) == 0 {
		return r
	}
	slices.Sort(calls)
	var sum time.Duration
	for _, d := range calls {
		sum += d
	}
	at := func(percent int) time.Duration { return calls[min(len(calls)*percent/100, len(calls)-1)] }
	r.Mean, r.Least, r.P90, r.P99, r.Most = sum/time.Duration(len(calls)), calls[0], at(90), at(99), calls[len(calls)-1]
	r.Rate = float64(keys) / took.Seconds()
	r.MiB = r.Rate * float64(size) / (1 << 20)
	return r
}

// resultMark begins the line by which a process tells the suite what it measured.
const resultMark = "BENCHMARK-RESULT:"

// Line is the result as openYuanrong's native benchmark prints it: times in ms.
func (r *Result) Line() string {
	name := fmt.Sprintf("%s-%d-%d-%d-%s-%d", r.Action, r.Clients, r.Threads, r.Keys, r.Size, r.Batch)
	figures := []float64{ms(r.Mean), ms(r.Least), ms(r.P90), ms(r.P99), ms(r.Most), r.Rate, r.MiB}
	fields := make([]string, len(figures))
	for i, f := range figures {
		fields[i] = strconv.FormatFloat(f, 'g', 6, 64)
	}
	return resultMark + name + "," + strings.Join(fields, ",")
}

// readLine finds the result in what a process printed.
func (r *Result) readLine(output string) error {
	_, rest, ok := strings.Cut(output, resultMark)
	line, _, _ := strings.Cut(rest, "\n")
	fields := strings.Split(strings.TrimSpace(line), ",")
	if !ok || len(fields) != 8 {
		return yr.E("dsbench", yr.Internal, "the process measured nothing: %s", strings.TrimSpace(output))
	}
	name := strings.Split(fields[0], "-")
	r.Keys, _ = strconv.Atoi(name[min(3, len(name)-1)])
	var figures [7]float64
	for i := range figures {
		f, err := strconv.ParseFloat(fields[i+1], 64)
		if err != nil {
			return yr.E("dsbench", yr.Internal, "%q is not a figure in %q", fields[i+1], line)
		}
		figures[i] = f
	}
	for i, d := range []*time.Duration{&r.Mean, &r.Least, &r.P90, &r.P99, &r.Most} {
		*d = time.Duration(figures[i] * float64(time.Millisecond))
	}
	r.Rate, r.MiB = figures[5], figures[6]
	return nil
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// ParseSize reads a number of bytes: n, nB, nKB, nMB or nGB.
func ParseSize(text string) (int, error) {
	unit := 1
	digits := strings.TrimSuffix(text, "B")
	for i, letter := range []string{"K", "M", "G"} {
		if rest, ok := strings.CutSuffix(digits, letter); ok && digits != text {
			digits, unit = rest, 1<<(10*(i+1))
			break
		}
	}
	n, err := strconv.Atoi(digits)
	if err != nil || n <= 0 || cmp.Compare(n, (1<<40)/unit) > 0 {
		return 0, yr.E("dsbench", yr.ParamInvalid, "size %q is not nB, nKB, nMB, nGB or n", text)
	}
	return n * unit, nil
}
