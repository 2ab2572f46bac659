package sim

import (
	"context"
	"fmt"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

func TestTheCacheOutlivesAStopOfThreeMasters(t *testing.T) {
	simulateSeeds(t, 1, func(t *testing.T, seed uint64) {
		s := startCluster(t, seed, 3, 0, withSettings("values.ds_worker.spill_persist=true"))
		m := &cacheModel{simulation: s, random: newRandom(seed, 2), entries: map[int]*cacheEntry{}, totals: map[string]uint64{}}
		order := m.random.source.Perm(3)
		first, second, last := s.all()[order[0]], s.all()[order[1]], s.all()[order[2]]
		write := func(nodes ...*node) {
			for key := range 40 {
				m.node = pick(m.random, nodes)
				m.set(key)
				m.entries[key].mayMiss = false
			}
		}
		stop := func() {
			for _, m.node = range []*node{first, second, last} {
				m.stop()
			}
		}
		start := func(nodes ...*node) {
			for _, n := range nodes {
				n.restart()
				time.Sleep(m.random.between(0, time.Second))
			}
			for _, n := range nodes {
				n.awaitOpen()
			}
		}
		write(first, second, last)
		stop()
		start(last, first, second)
		s.awaitHealthy()
		m.node = first
		m.readAll()

		stop()
		start(first, second)
		s.giveUp(last)
		write(first, second)
		m.delete(0)
		start(last)
		s.awaitHealthy()
		m.node = last
		m.readAll()
	})
}

// A join moves slots but no bytes. A stop moves each value to its key's primary, which may be the new node.
func TestANewNodeDiesOnlyWithTheValuesThatWereHandedOverToIt(t *testing.T) {
	simulateSeeds(t, 2, func(t *testing.T, seed uint64) {
		const count = 120
		s := startCluster(t, seed, 3, 0)
		masters, key := s.masters(), func(i int) string { return fmt.Sprint("k", i) }
		for i := range count {
			check(setKey(t.Context(), masters[i%3], key(i), 5000, yr.MemoryOnly))
		}
		fourth := s.addNode(false)
		fourth.awaitOpen()
		time.Sleep(newRandom(seed, 2).between(0, 2*time.Second))
		moved := map[string]bool{}
		if withHandover := seed%2 == 0; withHandover {
			s.awaitHealthy()
			masters[2].endProgram()
			masters[2].stop()
			masters[2].restart()
			s.awaitHealthy()
			for i := range count {
				check(masters[0].withData(func(ctx context.Context, c *datasystem.Client) error {
					stats, err := c.Stat(ctx, key(i))
					if err == nil && stats[0].Keeper == string(fourth.name) {
						moved[key(i)] = true
					}
					return err
				}))
			}
			if len(moved) == 0 {
				s.violationf("no value has moved to the new node")
			}
		}
		fourth.powerOffAndWait()
		s.giveUp(fourth)
		for i := range count {
			if err := getKey(t.Context(), masters[0], key(i)); (err != nil) != moved[key(i)] {
				s.violationf("reading %s gives %v; was it on the new node: %v", key(i), err, moved[key(i)])
			}
		}
	})
}
