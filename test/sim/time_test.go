package sim

// Times to live when nodes restart under wrong wall clocks.

import (
	"context"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
)

func TestTimesToLiveIgnoreWallClocks(t *testing.T) {
	const downtime = 40 * time.Second
	restart := func(end func(*node), nodes ...*node) {
		for _, n := range nodes {
			end(n)
		}
		time.Sleep(downtime)
		for _, n := range nodes {
			n.restart()
		}
	}
	rebootAll := func(l *load) { restart((*node).powerOff, l.all()...) }
	for name, c := range map[string]struct {
		masters, agents int
		step            time.Duration // of all wall clocks
		fault           func(l *load)
		stopsTime       bool
	}{
		"a_node_joins": {1, 0, 48 * time.Hour, func(l *load) {
			l.addNode(false, func(n *node) { n.skew.Store(int64(100 * time.Hour)) })
		}, false},
		"the_only_daemon_crashes": {1, 0, 48 * time.Hour, func(l *load) { l.founder.crashDaemon() }, false},
		"the_only_node_stops":     {1, 0, -48 * time.Hour, func(l *load) { restart((*node).stop, l.founder) }, false},
		"the_only_master_reboots": {1, 1, 48 * time.Hour, func(l *load) { restart((*node).powerOff, l.founder) }, false},
		"the_network_of_the_only_master_starts_late": {1, 1, 48 * time.Hour, func(l *load) {
			reconnect := partition(true, true)(l, l.founder, nil)
			restart((*node).powerOff, l.founder)
			time.Sleep(20 * time.Second)
			reconnect()
		}, false},
		"a_worker_reboots_while_the_others_are_paused": {0, 3, 48 * time.Hour, func(l *load) {
			for _, n := range l.others(l.founder) {
				defer pause(l, n, nil)()
			}
			restart((*node).powerOff, l.founder)
			time.Sleep(25 * time.Second)
		}, false},
		"the_leader_changes": {3, 0, 48 * time.Hour, func(l *load) {
			leader, err := l.leader()
			check(err)
			restart((*node).powerOff, leader)
		}, false},
		"all_reboot_and_one_starts_late": {1, 1, 48 * time.Hour, func(l *load) {
			late := l.others(l.founder)[0]
			late.powerOff()
			restart((*node).powerOff, l.founder)
			l.founder.awaitOpen()
			late.restart()
		}, true},
		"all_reboot_ahead":  {1, 1, 48 * time.Hour, rebootAll, true},
		"all_reboot_behind": {1, 0, -48 * time.Hour, rebootAll, true},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, c.masters, c.agents, func(_ *testing.T, l *load) {
				end := time.Now().Add(time.Hour)
				l.founder.onEachKey(func(ctx context.Context, d *datasystem.Client, key string) {
					check(d.Set(ctx, key, []byte("x"), datasystem.Mode(yr.WriteThrough), datasystem.TTL(time.Hour)))
				})
				least, most := -100*time.Millisecond, time.Hour-time.Until(end)+time.Second
				if c.stopsTime {
					time.Sleep(2 * checkpointAge)
					least, most = least+downtime, most+downtime+checkpointAge
				}
				for _, n := range l.all() {
					n.skew.Add(int64(c.step))
				}
				c.fault(l)
				l.awaitHealthy()
				for _, n := range l.all() {
					n.onEachKey(func(ctx context.Context, d *datasystem.Client, key string) {
						left, err := d.TimeToLive(ctx, key)
						if gain := left - time.Until(end); err != nil || gain < least || gain > most {
							l.violationf("on %s, %s has gained %v instead of %v to %v: %v", n.name, key, gain, least, most, err)
						}
					})
				}
			})
		})
	}
}
