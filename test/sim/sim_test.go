package sim

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"
)

const (
	faultsPerSeed = 25
	defaultFaults = 200
	defaultSeed   = 1
)

// shapes are the clusters that the seeds take in turn. One without masters has an outside etcd.
var shapes = []struct{ masters, agents int }{{0, 3}, {3, 2}, {1, 4}, {3, 2}, {1, 1}, {3, 2}, {1, 2}, {0, 5}}

func setting(name string, fallback uint64) uint64 {
	if n, err := strconv.ParseUint(os.Getenv(name), 10, 64); err == nil {
		return n
	}
	return fallback
}

// YR_FAULTS faults happen, in one cluster for every 25. YR_SEED is the seed of the first cluster.
func TestFaults(t *testing.T) {
	total, first := setting("YR_FAULTS", defaultFaults), setting("YR_SEED", defaultSeed)
	if testing.Short() {
		total = faultsPerSeed
	}
	for i := range (total + faultsPerSeed - 1) / faultsPerSeed {
		seed := first + i
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			simulate(t, fmt.Sprintf("make soak-sim SEED=%d FAULTS=%d", seed, faultsPerSeed), func(t *testing.T) {
				shape := shapes[seed%uint64(len(shapes))]
				fmt.Printf("seed %d: %+v\n", seed, shape)
				l := startLoad(startCluster(t, seed, shape.masters, shape.agents), time.Second)
				l.inject(seed, faultsPerSeed)
				l.beginCalm(operationTimeout, time.Second)
				time.Sleep(5 * time.Second)
				l.printf("%d faults; %s", faultsPerSeed, l.finish())
			})
		})
	}
}

// Every node in turn is drained, stopped and started. No operation may fail or wait for more than a second.
func TestDrain(t *testing.T) {
	seed := setting("YR_SEED", 1)
	simulate(t, fmt.Sprintf("YR_SEED=%d go test ./test/sim -run TestDrain", seed), func(t *testing.T) {
		l := startLoad(startCluster(t, seed, 3, 2), 200*time.Millisecond)
		l.beginCalm(2*longestWork, time.Second)
		for _, n := range l.all() {
			l.printf("drain and restart of %s", n.name)
			restart := drainAndStop(l, n, nil)
			time.Sleep(time.Second)
			restart()
			l.awaitHealthy()
		}
		l.printf("%s", l.finish())
	})
}

// A first call goes to the node that the instance's ID names, although the instance has left it.
func TestAMovedInstanceIsFoundBeforeItsFirstHomeIsDeclaredDead(t *testing.T) {
	simulate(t, "go test ./test/sim -run TestAMovedInstanceIsFound", func(t *testing.T) {
		l := &load{simulation: startCluster(t, 1, 3, 2)}
		instances := newInstanceLoad(l.simulation)
		moved := instances.instances[0]
		first := moved.creator.node
		l.drain(first)
		first.powerOffAndWait()
		for i, from := range l.others(first) {
			check(instances.visitByName(t.Context(), from, moved, i))
		}
	})
}
