package sim

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"yr/test/harness/seeds"
)

const (
	faultsPerSeed = 25
	fixedSeeds    = 8
	defaultSeed   = 1
)

func setting(name string, fallback uint64) uint64 {
	if n, err := strconv.ParseUint(os.Getenv(name), 10, 64); err == nil {
		return n
	}
	return fallback
}

// simulateSeeds runs a simulation for each seed that the package seeds chooses.
func simulateSeeds(t *testing.T, fixed int, f func(t *testing.T, seed uint64)) {
	name := t.Name()
	run := func(t *testing.T, seed uint64) {
		variable := fmt.Sprint("YR_SEED=", seed)
		simulate(t, variable+" go test ./test/sim -run "+name, func(t *testing.T) { f(t, seed) }, variable)
	}
	if os.Getenv(dirVariable) == "" {
		seeds.Run(t, fixed, run)
		return
	}
	seed := setting("YR_SEED", defaultSeed) // only the parent process records a seed that fails
	t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { run(t, seed) })
}

func TestFaults(t *testing.T) {
	simulateSeeds(t, fixedSeeds, func(t *testing.T, seed uint64) {
		c := choicesOf(seed)
		fmt.Printf("seed %d: %+v\n", seed, c)
		l := startLoad(startCluster(t, seed, c.masters, c.agents, c.apply), time.Second)
		l.inject(seed, faultsPerSeed)
		l.beginCalm(operationTimeout, time.Second)
		time.Sleep(5 * time.Second)
		if c.largeClockSteps { // a delay that began under a wrong clock keeps its date, so that date must come
			for _, n := range l.all() {
				n.skew.Add(int64(c.maxClockStep()))
			}
		}
		l.printf("%d faults with %+v; %s", faultsPerSeed, c, l.finish())
	})
}

// Every node in turn is drained, stopped and started. No operation may fail or wait for more than a second.
func TestDrain(t *testing.T) {
	seed := setting("YR_SEED", 1)
	simulate(t, fmt.Sprintf("YR_SEED=%d go test ./test/sim -run TestDrain", seed), func(t *testing.T) {
		l := startLoad(startCluster(t, seed, 3, 2, asTenant), 200*time.Millisecond)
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
