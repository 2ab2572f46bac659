package sim

// Checks the manual's table of promises: each row is an event, and each cell says what a read may return afterwards.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

const promisesHeader = "| after this, a key is | `CACHE` | `REPLICATED` | `DURABLE` |"

var promises = []yr.WriteMode{yr.Cache, yr.Replicated, yr.Durable}

// promiseEvent happens to a cluster with one master. The last node has written the keys.
type promiseEvent struct {
	agents int
	happen func(l *load, writer *node)
}

func forAWhile(begin func(*load, *node, *random) func(), l *load, n *node) {
	repair := begin(l, n, nil)
	time.Sleep(70 * time.Second)
	repair()
}

var promiseEvents = map[string]promiseEvent{
	"a daemon crashes":                 {0, func(_ *load, n *node) { n.crashDaemon() }},
	"a node is cut off, and returns":   {2, func(l *load, n *node) { forAWhile(partition(true, true), l, n) }},
	"the only master pauses":           {2, func(l *load, _ *node) { forAWhile(pause, l, l.founder) }},
	"one of several nodes is stopped":  {2, func(l *load, n *node) { drainAndStop(l, n, nil)() }},
	"one of several nodes loses power": {2, func(l *load, n *node) { losePower(l, n, nil)() }},
	"two nodes lose power together":    {2, func(l *load, _ *node) { l.beginOnEach(l.all()[1:], losePower)() }},
	"all nodes lose power":             {1, func(l *load, n *node) { loseAllPower(l, n, nil)() }},
	"the only node is stopped": {0, func(_ *load, n *node) {
		n.endProgram()
		n.stop()
		n.restart()
	}},
	"a clock is wrong": {1, func(l *load, _ *node) {
		for _, n := range l.all() {
			n.skew.Add(int64(48 * time.Hour))
			time.Sleep(3 * time.Second)
		}
	}},
	"memory is full": {0, func(_ *load, n *node) {
		for i := range 100 {
			check(n.withKeys(func(ctx context.Context, d *datasystem.Client) error {
				return d.Set(ctx, fmt.Sprint("filler:", i), make([]byte, 1<<20), datasystem.Mode(yr.Cache))
			}))
		}
	}},
}

func TestTheManualsTableOfPromises(t *testing.T) {
	page, err := os.ReadFile("../../docs/datasystem.md")
	require.NoError(t, err)
	_, table, _ := strings.Cut(string(page), promisesHeader+"\n|---|---|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")
	require.Len(t, rows, len(promiseEvents))
	for _, row := range rows {
		cells := strings.Split(strings.Trim(row, "| "), " | ")
		require.Contains(t, promiseEvents, cells[0])
		t.Run(cells[0], func(t *testing.T) {
			simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
				checkPromises(t, promiseEvents[cells[0]], cells[1:])
			})
		})
	}
}

// onPromisedKeys calls f for keys of each promise, with values on both sides of each limit of size.
func (n *node) onPromisedKeys(f func(ctx context.Context, d *datasystem.Client, promise int, key string, value []byte)) {
	var running sync.WaitGroup
	for promise, mode := range promises {
		for i, size := range append(slices.Repeat([]int{16, 4096, 4097}, 6), 257<<10) {
			key := fmt.Sprint(mode, ":", i)
			running.Go(func() {
				check(n.withKeys(func(ctx context.Context, d *datasystem.Client) error {
					f(ctx, d, promise, key, bytes.Repeat([]byte(key), size/len(key)+1)[:size])
					return nil
				}))
			})
		}
	}
	running.Wait()
}

func checkPromises(t *testing.T, event promiseEvent, cells []string) {
	l := &load{simulation: startCluster(t, 1, 1, event.agents)}
	writer := l.all()[event.agents]
	l.founder.onPromisedKeys(func(ctx context.Context, d *datasystem.Client, promise int, key string, value []byte) {
		check(d.Set(ctx, key, make([]byte, len(value)), datasystem.Mode(promises[promise])))
	})
	writer.onPromisedKeys(func(ctx context.Context, d *datasystem.Client, promise int, key string, value []byte) {
		check(d.Set(ctx, key, value, datasystem.Mode(promises[promise]), datasystem.TTL(time.Minute)))
		check(d.Expire(ctx, time.Hour, key))
	})
	event.happen(l, writer)
	l.awaitHealthy()
	l.founder.onPromisedKeys(func(ctx context.Context, d *datasystem.Client, promise int, key string, value []byte) {
		got, err := d.Get(ctx, key)
		ttl, _ := d.TimeToLive(ctx, key)
		outcome := fmt.Sprintf("%.20q for %v (%v)", got, ttl, err)
		switch {
		case errors.Is(err, datasystem.ErrKeyLost):
			outcome = "reported lost"
		case errors.Is(err, datasystem.ErrNotFound):
			outcome = "missing"
		case bytes.Equal(got, value) && (ttl-time.Hour).Abs() < 5*time.Minute:
			outcome = "kept"
		}
		if !slices.Contains(strings.Split(cells[promise], " or "), outcome) {
			l.violationf("key %s with %d bytes is %s, but the manual says: %s", key, len(value), outcome, cells[promise])
		}
	})
}
