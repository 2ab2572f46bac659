package sim

// Faults that strike while durable keys are being saved. TestFaults writes too seldom to meet most of those moments.

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"yr/pkg/yr"
)

// saveLoad writes all its keys at about the same time, each on a random node.
type saveLoad struct{ *keyLoad }

func newSaveLoad(s *simulation) saveLoad {
	l := saveLoad{&keyLoad{simulation: s, old: map[string]time.Time{"old": {}}}}
	l.keys = []*key{{name: "chunked", mode: yr.WriteThrough, size: 260 << 10}}
	for _, mode := range []yr.WriteMode{yr.WriteThrough, yr.Durable} {
		for i, size := range []int{64, 64, 8 << 10, 8 << 10, 8 << 10, 8 << 10, 8 << 10, 8 << 10} {
			l.keys = append(l.keys, &key{name: fmt.Sprint(mode, "-", i), mode: mode, size: size})
		}
	}
	return l
}

func (l saveLoad) operate(ctx context.Context, _ int) (err error) {
	results := make(chan error)
	for _, k := range l.keys {
		go func() {
			time.Sleep(l.random.between(0, 4*time.Millisecond))
			results <- errors.Join(l.write(ctx, k), l.read(ctx, k))
		}()
	}
	for range l.keys {
		err = errors.Join(err, <-results)
	}
	return err
}

// Keys are written only around the beginning and the end of a fault, so no later write repairs a key that is stuck.
func TestDurableKeysAnswerAfterAFaultDuringTheirSave(t *testing.T) {
	simulateSeeds(t, 1, func(t *testing.T, seed uint64) {
		c := choicesOf(seed)
		s := startCluster(t, seed, max(c.masters, 1), c.agents, c.apply)
		saves := newSaveLoad(s)
		l := &load{simulation: s, keys: saves.keyLoad}
		l.kinds = []*kind{{name: "saves", workload: saves}, {name: "objects", workload: newObjectLoad(s)}}
		rounds := newRandom(seed, 1)
		for range faultsPerSeed / 2 {
			l.inject(uint64(rounds.intN(1<<30)), 2) //nolint:gosec // positive
			l.running.Wait()
			saves.verify()
		}
	})
}
