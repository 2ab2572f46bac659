package sim

// Generated writes that name a write mode or none, from programs of two editions on three nodes. A model says which
// mode and value each key must have.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

// storedModes has each mode that a program can name, and the mode of the keys that it creates.
var storedModes = map[yr.WriteMode]yr.WriteMode{
	yr.MemoryOnly: yr.MemoryOnly, yr.WriteThrough: yr.WriteThrough, yr.WriteBack: yr.WriteBack,
	yr.Replicated: yr.Replicated, yr.Durable: yr.WriteThrough, yr.Cache: yr.MemoryEvict,
}

// editionClient is a program with the mode of the keys that its updates create by default.
type editionClient struct {
	*datasystem.Client
	updateMode yr.WriteMode
}

func (l *load) clientsOfBothEditions(t *testing.T) (clients []editionClient, closeAll func()) {
	var opened []*sdk.Client
	for _, n := range l.all() {
		for _, e := range []edition.Edition{edition.Oldest, edition.Newest} {
			require.NoError(t, n.withProgram(func(p *program) error {
				c, err := sdk.Open(p.ctx, sdk.Options{Node: p, Edition: string(e)})
				if err != nil {
					return err
				}
				client := editionClient{c.Data(), yr.MemoryOnly}
				if e.Has(edition.DurableUpdates) {
					client.updateMode = yr.WriteThrough
				}
				opened, clients = append(opened, c), append(clients, client)
				return nil
			}))
		}
	}
	return clients, func() {
		for _, c := range opened {
			_ = c.Close()
		}
	}
}

type modelKey struct {
	mode  yr.WriteMode
	value []byte
}

type modeModel map[string]modelKey

// write applies a call, and reports whether the key takes it. named is nil for a call without a mode.
func (m modeModel) write(key string, value []byte, named *yr.WriteMode, byDefault yr.WriteMode) bool {
	old, exists := m[key]
	switch {
	case !exists && named == nil:
		old.mode = byDefault
	case !exists:
		old.mode = storedModes[*named]
	case named != nil && *named != yr.MemoryOnly && storedModes[*named] != old.mode:
		return false
	}
	m[key] = modelKey{old.mode, value}
	return true
}

func (m modeModel) check(ctx context.Context, t *testing.T, c editionClient, key, call string) {
	got, err := c.Get(ctx, key)
	want, exists := m[key]
	if !exists {
		require.ErrorIs(t, err, datasystem.ErrNotFound, call)
		return
	}
	require.NoError(t, err, call)
	require.True(t, bytes.Equal(want.value, got), "after %s, %s has %.20q, not %.20q", call, key, got, want.value)
	stats, err := c.Stat(ctx, key)
	require.NoError(t, err, call)
	require.Equal(t, want.mode, stats[0].Mode, "the mode of %s after %s", key, call)
	if want.mode == yr.Replicated && len(got) > 4096 {
		require.NotEmpty(t, stats[0].SecondHolder, "the second copy of %s after %s", key, call)
	}
}

// step makes one random call, and returns its keys and a description.
func (m modeModel) step(ctx context.Context, t *testing.T, r *rand.Rand, c editionClient) ([]string, string) {
	var keys []string
	for _, i := range r.Perm(12)[:1+r.IntN(4)] {
		keys = append(keys, fmt.Sprint("key:", i))
	}
	var named *yr.WriteMode
	var options []datasystem.SetOption
	call := "no mode"
	if r.IntN(3) == 0 {
		named = &slices.Sorted(maps.Keys(storedModes))[r.IntN(len(storedModes))]
		options, call = append(options, datasystem.Mode(*named)), named.String()
	}
	key, small := keys[0], strconv.AppendInt(nil, r.Int64N(1000), 10)
	old, exists := m[key]
	number, notANumber := strconv.Atoi(string(old.value))
	var err error
	var refused []string
	update := func(value []byte) {
		if !m.write(key, value, named, c.updateMode) {
			refused = []string{key}
		}
	}
	switch kind := r.IntN(8); {
	case kind == 0:
		require.NoError(t, c.Delete(ctx, keys...))
		maps.DeleteFunc(m, func(key string, _ modelKey) bool { return slices.Contains(keys, key) })
		return keys, "a deletion"
	case kind <= 2 && (!exists || notANumber == nil && len(old.value) <= 4096):
		call += ", increment"
		_, err = c.Increment(ctx, key, 7, options...)
		update(strconv.AppendInt(nil, int64(number+7), 10))
	case kind <= 4 && len(old.value) <= 4096:
		call += ", compare and set"
		_, err = c.CompareAndSet(ctx, key, old.value, small, options...)
		update(small)
	default:
		call += ", set"
		var pairs []datasystem.Pair
		for _, key := range keys {
			value := bytes.Repeat(small, []int{1, 1, 5000, 300_000}[r.IntN(4)])
			pairs = append(pairs, datasystem.Pair{Key: key, Value: value})
			if !m.write(key, value, named, yr.MemoryOnly) {
				refused = append(refused, key)
			}
		}
		err = c.SetMany(ctx, pairs, options...)
	}
	call = fmt.Sprint(call, " of ", keys)
	if len(refused) == 0 {
		require.NoError(t, err, call)
		return keys, call
	}
	require.Equal(t, yr.ParamInvalid, yr.CodeOf(err), "%s: %v", call, err)
	var failures datasystem.Failures
	if errors.As(err, &failures) {
		require.Len(t, failures, len(refused), call)
	} else {
		require.ErrorContains(t, err, "created as "+m[key].mode.String(), call)
	}
	return keys, call
}

func TestACallWithoutAWriteModeTakesTheKeys(t *testing.T) {
	simulateSeeds(t, 2, func(t *testing.T, seed uint64) {
		l := &load{simulation: startCluster(t, 1, 1, 2)}
		l.awaitHealthy()
		ctx, r, model := t.Context(), rand.New(rand.NewPCG(seed, 0)), modeModel{}
		clients, closeAll := l.clientsOfBothEditions(t)
		for range 300 {
			keys, call := model.step(ctx, t, r, clients[r.IntN(len(clients))])
			for _, key := range keys {
				model.check(ctx, t, clients[r.IntN(len(clients))], key, call)
			}
		}
		closeAll()

		loseAllPower(l, l.founder, nil)()
		l.awaitHealthy()
		clients, closeAll = l.clientsOfBothEditions(t)
		defer closeAll()
		for key, want := range model {
			if want.mode == yr.WriteThrough {
				model.check(ctx, t, clients[0], key, "a power failure")
			}
			if want.mode == yr.Replicated {
				_, err := clients[r.IntN(len(clients))].Increment(ctx, key, 1)
				require.ErrorIs(t, err, datasystem.ErrKeyLost, "a lost counter must not begin anew")
			}
		}
	})
}

func TestProgramsOfBothEditionsShareTheirCounters(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		clients, closeAll := l.clientsOfBothEditions(t)
		defer closeAll()
		var counting sync.WaitGroup
		for _, c := range clients {
			counting.Go(func() {
				for i := range 100 {
					if _, err := c.Increment(t.Context(), fmt.Sprint("counter:", i%10), 1); err != nil {
						l.violationf("an increment: %v", err)
					}
				}
			})
		}
		counting.Wait()
		for i := range 10 {
			sum, err := clients[0].Get(t.Context(), fmt.Sprint("counter:", i))
			require.NoError(t, err)
			require.Equal(t, strconv.Itoa(10*len(clients)), string(sum))
		}
	})
}
