package sim

// Daemons that crash while they are short of memory, while the network is down, and while others still recover.
// TestFaults draws from so many faults that these rarely coincide.

import (
	"testing"
	"time"
)

func TestManyCrashes(t *testing.T) {
	simulateSeeds(t, 1, func(t *testing.T, seed uint64) {
		s, r := startCluster(t, seed, 1, 2), newRandom(seed, 0)
		l := startLoad(s, 5*time.Second)
		for range 15 {
			l.crashUnderPressure(pick(r, l.all()), r)
			l.awaitHealthy()
			l.checkInvariants()
			l.keys.checkOldKeys()
		}
		l.beginCalm(operationTimeout, time.Second)
		time.Sleep(5 * time.Second)
		l.printf("%s", l.finish())
	})
}

// Without other work, many more generators can be under way at each crash.
func TestManyCrashesOfGenerators(t *testing.T) {
	simulateSeeds(t, 1, func(t *testing.T, seed uint64) {
		s, r := startCluster(t, seed, 1, 2), newRandom(seed, 0)
		l := &load{simulation: s, kinds: []*kind{{name: "objects", workload: newObjectLoad(s)}}}
		for range 3 {
			l.kinds = append(l.kinds, &kind{name: "generators", workload: generatorLoad{s}})
		}
		for range 15 {
			l.crashUnderPressure(pick(r, l.all()), r)
			l.running.Wait()
			l.awaitHealthy()
		}
		l.printf("%s", l.finish())
	})
}

// One daemon is away while calls end on the other node. Then both recover at the same time.
func TestManyCrashesOfBothDaemons(t *testing.T) {
	simulateSeeds(t, 1, func(t *testing.T, seed uint64) {
		withTenant := func(s *simulation) { s.chosen.tenant = "acme" }
		s, r := startCluster(t, seed, 1, 1, withTenant), newRandom(seed, 0)
		l, objects := &load{simulation: s}, newObjectLoad(s)
		for range 4 {
			l.kinds = append(l.kinds, &kind{name: "objects", workload: objects})
		}
		for range 30 {
			first := pick(r, l.all())
			second := l.others(first)[0]
			for range 3 {
				l.burst()
				time.Sleep(r.between(0, time.Second))
			}
			l.burst()
			first.crashDaemon()
			reconnect := partition(true, true)(l, first, r)
			time.Sleep(r.between(0, longestWork))
			l.burst()
			time.Sleep(r.between(0, 5*time.Millisecond))
			second.crashDaemon()
			if r.intN(3) > 0 {
				first.crashDaemon()
			}
			reconnect()
			l.running.Wait()
			l.awaitHealthy()
		}
	})
}

func (l *load) crashUnderPressure(victim *node, r *random) {
	l.burst()
	l.burst()
	if r.intN(2) > 0 {
		l.printf("outage of the whole network")
		defer cutAll(l, nil, r)()
		time.Sleep(r.between(0, 3*time.Second))
		l.burst()
	}
	go victim.demandMemory(l.t.Context())
	time.Sleep(r.between(0, 40*time.Millisecond))
	l.printf("daemon crash of %s", victim.name)
	victim.crashDaemon()
	time.Sleep(r.between(0, pick(r, []time.Duration{600 * time.Millisecond, 6 * time.Second})))
	l.burst()
	switch second := pick(r, l.all()); r.intN(3) {
	case 0:
		l.printf("daemon crash of %s", second.name)
		second.crashDaemon()
	case 1:
		l.printf("worker crash of %s", second.name)
		crashWorkers(l, second, nil)
	}
}
