package sim

// Keys as a cache over memory, disk and other nodes, checked against a model through stops, crashes and damage.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

const cacheKeys = 240

// cacheSizes cover values in the table, in packed slots and in slabs. Together they exceed memory and disk.
var cacheSizes = []int{20, 900, 5000, 32 << 10, 100_000, 400_000}

func withSettings(settings ...string) func(*simulation) {
	return func(s *simulation) { s.settings = settings }
}

// cacheModel knows the only value that each key may have.
type cacheModel struct {
	*simulation
	random      *random // of the operations alone, so that a seed repeats them
	node, spare *node   // the spare is stopped; a lone master has none
	entries     map[int]*cacheEntry
	writes      int
	savedKeys   []byte // the file of an earlier stop
	totals      map[string]uint64
}

type cacheEntry struct {
	write, size int
	expires     time.Time // zero: never
	mayMiss     bool
}

func cacheValue(write, size int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%10d", write), size/10)
}

func (n *node) withData(f func(context.Context, *datasystem.Client) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error { return f(ctx, c.Data()) })
}

func (m *cacheModel) must(f func(context.Context, *datasystem.Client) error) {
	if err := m.node.withData(f); err != nil {
		m.violationf("%v", err)
	}
}

func (m *cacheModel) set(key int) {
	m.writes++
	e := &cacheEntry{write: m.writes, size: pick(m.random, cacheSizes), mayMiss: key%8 != 0}
	var options []datasystem.SetOption
	if e.mayMiss {
		options = append(options, datasystem.Mode(yr.MemoryEvict))
	}
	m.must(func(ctx context.Context, c *datasystem.Client) error {
		return c.Set(ctx, fmt.Sprint("k", key), cacheValue(e.write, e.size), options...)
	})
	m.entries[key] = e
}

func (m *cacheModel) get(key int) {
	m.must(func(ctx context.Context, c *datasystem.Client) error {
		e, began := m.entries[key], time.Now()
		value, err := c.Get(ctx, fmt.Sprint("k", key))
		switch {
		case errors.Is(err, yr.ObjectNotFound) && (e == nil || e.mayMiss):
			delete(m.entries, key) // it must stay missing
		case err != nil:
			return fmt.Errorf("key %d should be %+v: %w", key, e, err)
		case e == nil || !e.expires.IsZero() && began.After(e.expires) || !bytes.Equal(value, cacheValue(e.write, e.size)):
			return fmt.Errorf("key %d should be %+v, and has %d bytes of write %.10s", key, e, len(value), value)
		}
		return nil
	})
}

func (m *cacheModel) delete(key int) {
	m.must(func(ctx context.Context, c *datasystem.Client) error { return c.Delete(ctx, fmt.Sprint("k", key)) })
	delete(m.entries, key)
}

func (m *cacheModel) expire(key int) {
	ttl := time.Duration(1+m.random.intN(3)) * time.Second
	m.must(func(ctx context.Context, c *datasystem.Client) error {
		err := c.Expire(ctx, ttl, fmt.Sprint("k", key))
		if errors.Is(err, yr.ObjectNotFound) {
			return nil
		}
		if e := m.entries[key]; e != nil {
			e.expires, e.mayMiss = time.Now().Add(ttl), true
		}
		return err
	})
}

func (m *cacheModel) tierFile(name string) string {
	return filepath.Join(m.node.dataDir(), "datasystem_spill_data", string(m.node.name), name)
}

func (m *cacheModel) stop() {
	m.node.endProgram()
	m.node.stop()
	m.savedKeys, _ = os.ReadFile(m.tierFile("keys")) // there is none after a handover
	time.Sleep(2 * time.Second)                      // some keys expire meanwhile
}

func (m *cacheModel) start() {
	m.node.restart()
	m.node.awaitOpen()
}

// damage changes a few bytes in each of the files.
func (m *cacheModel) damage(pattern string) {
	m.whileIdle(func() {
		paths, _ := filepath.Glob(m.tierFile(pattern))
		for _, path := range paths {
			content, err := os.ReadFile(path)
			check(err)
			for at := 10; at < len(content); at += 1 + len(content)/3 {
				content[at]++
			}
			check(os.WriteFile(path, content, 0o600))
		}
	})
	for _, e := range m.entries {
		e.mayMiss = true
	}
}

var cacheEvents = []struct {
	name       string
	needsSpare bool
	run        func(m *cacheModel)
}{
	{"a restart", false, func(m *cacheModel) { m.stop(); m.start() }},
	{"a crash", false, func(m *cacheModel) { m.node.crashDaemon(); m.node.awaitOpen() }},
	{"damage", false, func(m *cacheModel) { m.damage("spill-*") }},
	{"a restart with damaged values", false, func(m *cacheModel) { m.stop(); m.damage("spill-*"); m.start() }},
	{"a restart with damaged keys", false, func(m *cacheModel) { m.stop(); m.damage("keys"); m.start() }},
	{"a power loss that undoes the deletion of the saved keys", false, func(m *cacheModel) {
		m.stop()
		m.start()
		m.work()
		m.node.powerOffAndWait()
		check(os.WriteFile(m.tierFile("keys"), m.savedKeys, 0o600))
		clear(m.entries)
		m.start()
	}},
	{"another node that serves during a stop", true, func(m *cacheModel) {
		for range 2 {
			m.work()
			m.stop()
			m.node, m.spare = m.spare, m.node
			clear(m.entries)
			m.start()
		}
	}},
	{"a handover", true, func(m *cacheModel) {
		m.spare.restart()
		m.awaitHealthy()
		m.work()
		m.stop()
		m.node, m.spare = m.spare, m.node
	}},
}

func (m *cacheModel) work() {
	operations := []func(int){m.set, m.set, m.set, m.set, m.set, m.get, m.get, m.get, m.delete, m.expire}
	for range 3 * cacheKeys {
		pick(m.random, operations)(m.random.intN(cacheKeys))
	}
}

// readAll checks every key, and notes which mechanisms the run has used.
func (m *cacheModel) readAll() {
	for key := range cacheKeys {
		m.get(key)
	}
	counters, err := m.node.counters(context.Background())
	check(err)
	for name, count := range counters {
		m.totals[name] += count
	}
}

// Each seed has every event once, in its own order.
func TestTheCacheNeverHasAnOutdatedValue(t *testing.T) {
	simulateSeeds(t, 2, runCacheModel)
}

func runCacheModel(t *testing.T, seed uint64) {
	s := startCluster(t, seed, int(seed%2), 2-int(seed%2), withSettings(
		"values.shared_memory_num=12", "values.ds_worker.spill_persist=true", "ds_worker.args.spill_size_limit=8000000",
	))
	m := &cacheModel{
		simulation: s, random: newRandom(seed, 2), node: s.all()[0], spare: s.all()[1],
		entries: map[int]*cacheEntry{}, totals: map[string]uint64{},
	}
	m.spare.stop()
	for _, i := range m.random.source.Perm(len(cacheEvents)) {
		if event := cacheEvents[i]; !event.needsSpare || !m.node.master {
			m.work()
			m.readAll()
			m.printf("%s", event.name)
			event.run(m)
			m.readAll()
		}
	}
	for _, name := range []string{"disk_hits", "disk_evicted", "disk_damaged", "restored", "not_restored", "restore_damaged"} {
		if m.totals["keys_"+name+"_total"] == 0 {
			m.violationf("keys_%s_total has stayed 0", name)
		}
	}
}

func TestEvictableValuesUseTheMemoryOfOtherNodes(t *testing.T) {
	for name, disk := range map[string]string{"no disk": "values.ds_worker.spill=false", "a full disk": "ds_worker.args.spill_size_limit=4000000"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, "go test ./test/sim -run TestEvictableValuesUse", func(t *testing.T) {
				const size, fitting = 500_000, 150 // one node holds about 90
				writer := startCluster(t, 1, 1, 2, withSettings(disk)).all()[0]
				for i := range 2 * fitting {
					check(setKey(t.Context(), writer, fmt.Sprint("k", i), size, yr.MemoryEvict))
					for k := 0; i == fitting && k < fitting; k++ {
						check(getKey(t.Context(), writer, fmt.Sprint("k", k)))
					}
				}
			})
		})
	}
}

func TestAFullNodeReadsWhatItHasGivenAway(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		s := startCluster(t, 1, 1, 1, withSettings("values.shared_memory_num=16", "values.ds_worker.spill=false"))
		written := 0
		for setKey(t.Context(), s.all()[0], fmt.Sprint("k", written), 1<<20, yr.MemoryOnly) == nil {
			written++
		}
		if written <= 16 {
			s.violationf("only %d values fit", written)
		}
		for i := range written {
			check(getKey(t.Context(), s.all()[0], fmt.Sprint("k", i)))
		}
	})
}

func TestTheObjectsOfAGoProgramSpillAndSurviveACrash(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		const size = 1_000_000
		s := startCluster(t, 1, 1, 1, withSettings("values.shared_memory_num=16"))
		n := s.all()[1]
		check(n.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			var refs []*sdk.Ref
			var first *sdk.View
			for i := range 40 {
				ref, err := c.Put(ctx, cacheValue(i, size))
				if i == 0 && err == nil {
					first, err = ref.View(ctx)
				}
				check(err)
				refs = append(refs, ref)
			}
			for range 3 {
				for i, ref := range refs {
					if value, err := sdk.Get[[]byte](ctx, ref); !bytes.Equal(value, cacheValue(i, size)) {
						s.violationf("object %d has other bytes: %v", i, err)
					}
				}
				if !bytes.Equal(first.Bytes(), cacheValue(0, size)) {
					s.violationf("an object has left memory under its view")
				}
				n.crashDaemon()
				n.awaitOpen()
			}
			return nil
		}))
	})
}

func TestAResultOfAGoProgramOutlivesItsMakerOnAFullNode(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		s := startCluster(t, 1, 1, 1, withSettings("values.shared_memory_num=16"))
		maker := s.all()[1]
		check(s.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			result := c.Function("work", "make").With(near(maker)).Call(ctx, 1)
			check(result.Wait(ctx))
			time.Sleep(2 * time.Second) // a new copy is not evicted
			for i := range 40 {
				ref, err := c.Put(ctx, cacheValue(i, 1_000_000))
				check(err)
				t.Cleanup(ref.Release)
			}
			maker.loseForGood()
			if value, err := sdk.Get[[]byte](ctx, result); !bytes.Equal(value, objectBytes(1)) {
				s.violationf("the result is lost: %v", err)
			}
			return nil
		}))
	})
}
