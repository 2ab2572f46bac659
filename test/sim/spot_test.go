package sim

// Pool machines that boot slowly, are preempted, and vanish together.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

const slowBoot = 90 * time.Second

func onlyPoolHasCores(c *cloud) { c.noPermanentCores = true }

func poolMinimum(count int) func(*cloud) { return func(c *cloud) { c.pool.Min = count } }

func (c *cloud) setBootTime(d time.Duration) {
	c.lock.Lock()
	defer c.lock.Unlock()
	c.bootTime = d
}

// awaitPool returns the pool's nodes once there are so many.
func (c *cloud) awaitPool(count int) (nodes []*node) {
	c.eventually(fmt.Sprint("the pool has ", count, " nodes"), 2*slowBoot, func() error {
		if nodes = slices.DeleteFunc(c.all(), func(n *node) bool { return !n.pooled }); len(nodes) != count {
			return fmt.Errorf("it has %d", len(nodes))
		}
		return nil
	})
	c.awaitHealthy()
	return nodes
}

func (c *cloud) vanish(nodes ...*node) {
	for _, n := range nodes {
		n.powerOff()
	}
	c.observe(func(*deaths) {})
	for _, n := range nodes {
		check(c.Stop(context.Background(), n.name))
	}
}

// preempt does what a node does after a notice of two minutes, and fails unless that is enough.
func (c *cloud) preempt(n *node) {
	var progress []byte
	n.setDraining(true)
	path := "/yr/v1/nodes/" + string(n.name) + "/drain?timeout=120s"
	check(c.outside.request(context.Background(), c.founder, http.MethodPost, path, nil, &progress))
	if bytes.Contains(progress, []byte("is not empty")) {
		c.violationf("the notice has run out: %s", progress)
	}
}

func (c *cloud) registerEcho(minimum int) {
	function := map[string]any{
		"name": "0@demo@echo", "kind": "faas", "runtime": "python3", "handler": "echo.handle", "codePath": c.dir,
		"minInstance": minimum, "maxInstance": 1,
	}
	check(c.outside.request(context.Background(), c.founder, http.MethodPost, functionsPath, function, nil))
}

func (c *cloud) echo(ctx context.Context, through *node, number int) {
	var echo int
	if err := c.outside.request(ctx, through, http.MethodPost, "/invocations/default/demo/echo/", number, &echo); echo != number {
		c.violationf("request %d has got %d: %v", number, echo, err)
	}
}

func TestRequestsAndActorsWaitForASlowMachine(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startCloud(t, 1, 1, slowBoot, onlyPoolHasCores)
		c.setBootTime(time.Second)
		newActorLoad(c.simulation)
		c.registerEcho(0)
		c.awaitZero()
		c.setBootTime(slowBoot)
		add := func(through *node, query string, number int, position any) error {
			return c.outside.request(t.Context(), through, http.MethodPost, "/actors/List/a/add"+query, number, position)
		}
		if add(c.founder, "?wait=2", 0, nil) == nil {
			c.violationf("a call has outlasted the timeout that its user gave")
		}
		check(add(c.founder, "?async", 0, nil))
		var work sync.WaitGroup
		for i, through := range c.all() { // one of them forwards
			work.Go(func() { c.echo(t.Context(), through, i+1) })
			work.Go(func() {
				var position int
				if err := add(through, "", i+1, &position); position == 0 {
					c.violationf("a call has failed, or has overtaken the message before it: %v", err)
				}
			})
		}
		work.Wait()
	})
}

func TestANoticeLongerThanABootDelaysNoRequest(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startCloud(t, 1, 1, slowBoot, onlyPoolHasCores)
		c.quickWork.Store(true)
		c.setBootTime(time.Second)
		newActorLoad(c.simulation)
		c.registerEcho(1)
		c.echo(t.Context(), c.founder, -1)
		c.setBootTime(slowBoot)
		old, requests := c.awaitPool(1)[0], 0
		time.AfterFunc(time.Second, func() { c.preempt(old) })
		for until := time.Now().Add(slowBoot + 15*time.Second); time.Now().Before(until); time.Sleep(200 * time.Millisecond) {
			requests++
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			c.echo(ctx, c.founder, requests)
			check(c.outside.request(ctx, c.founder, http.MethodPost, "/actors/List/a/add", requests, nil))
			cancel()
		}
		if slices.Contains(c.all(), old) {
			c.violationf("the preempted machine is still needed")
		}
		c.expectStarts(2)
		c.printf("none of %d requests and as many calls of an actor has failed", requests)
	})
}

func TestAPreemptedInstanceAsksForItsMachineAtOnce(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c, options := startCloud(t, 1, 1, 10*time.Second), wholePoolNode
		options.RecoverRetryTimes = 1
		check(c.founder.inProgram(t.Context(), func(ctx context.Context, client *sdk.Client) error {
			_, err := client.Class("recoverable", "Visitor").With(options).Create(ctx, 1)
			check(err)
			old := c.awaitPool(1)[0]
			time.AfterFunc(3*time.Second, func() { c.expectStarts(2) })
			c.preempt(old)
			c.expectStarts(0)
			return nil
		}))
	})
}

func TestAServiceLeavesAMachineWhenAPermanentNodeHasRoom(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startCloud(t, 1, 1, time.Second, onlyPoolHasCores)
		c.quickWork.Store(true)
		c.registerEcho(1)
		machine := c.awaitPool(1)[0]
		c.noPermanentCores = false
		c.addNode(false)
		for number := range 100 {
			c.echo(t.Context(), c.founder, number+1)
			time.Sleep(200 * time.Millisecond)
		}
		if slices.Contains(c.all(), machine) {
			c.violationf("the service keeps its machine")
		}
		c.expectStarts(1)
	})
}

func TestDurableStreamsOutliveThePoolThatWroteThem(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startCloud(t, 1, 1, time.Second, poolMinimum(2))
		machines, names := c.awaitPool(2), []string{"producer-first", "consumer-first"}
		check(machines[0].inProgram(t.Context(), func(ctx context.Context, client *sdk.Client) error {
			_, err := client.Data().Consumer(ctx, names[1], "reader")
			return err
		}))
		streams := &streamLoad{simulation: c.simulation}
		for _, name := range names {
			s := &stream{name: name, pending: map[string]bool{}, ids: map[string]uint64{}, elements: map[uint64]string{}}
			streams.streams = append(streams.streams, s)
			for _, n := range machines {
				s.pending[string(n.name)] = true
				check(n.inProgram(t.Context(), func(ctx context.Context, client *sdk.Client) error {
					p, err := client.Data().Producer(ctx, name, datasystem.StreamOptions{Durable: true, PageSize: 4096, MaxSize: 1 << 20})
					check(err)
					return errors.Join(p.Send(ctx, []byte(n.name)), p.Flush(ctx), p.Close())
				}))
			}
		}
		c.vanish(machines...)
		streams.verify()
	})
}

// Each node has 48 MiB, and takes values up to 33 MiB.
func TestAShrinkingPoolFillsNoNode(t *testing.T) {
	for mode, staying := range map[yr.WriteMode]int{yr.MemoryOnly: 1, yr.MemoryEvict: 0} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
				c := startCloud(t, 1, 1, time.Second, func(c *cloud) { c.settings = []string{"values.ds_worker.spill=false"} })
				var keys []string
				check(c.founder.inProgram(t.Context(), func(ctx context.Context, client *sdk.Client) error {
					bundles := slices.Repeat([]sdk.Bundle{{CustomResources: wholePoolNode.CustomResources}}, 4)
					check(client.CreateResourceGroup(ctx, sdk.ResourceGroup{Name: "all", Bundles: bundles}))
					for _, n := range c.awaitPool(4) {
						for i := range 20 {
							keys = append(keys, fmt.Sprint(n.name, "-", i))
							check(setKey(ctx, n, keys[len(keys)-1], 1<<20, mode))
						}
						n.endProgram()
					}
					return client.RemoveResourceGroup(ctx, "all")
				}))
				time.Sleep(3 * c.pool.IdleTime)
				c.awaitPool(staying)
				for _, n := range c.all() {
					check(setKey(t.Context(), n, "later-"+string(n.name), 4<<20, yr.MemoryOnly))
				}
				for i := 0; i < len(keys) && mode == yr.MemoryOnly; i++ {
					check(getKey(t.Context(), c.founder, keys[i]))
				}
			})
		})
	}
}

// The checks of the load excuse no key and no stream here, because no permanent node dies.
func TestEveryKindOfWorkOnSpotMachines(t *testing.T) {
	seed := setting("YR_SEED", 1)
	simulate(t, fmt.Sprintf("YR_SEED=%d go test ./test/sim -run %s", seed, t.Name()), func(t *testing.T) {
		c := startCloud(t, seed, 1, slowBoot, poolMinimum(3), func(c *cloud) { c.bootTime = time.Second })
		machines := c.awaitPool(3)
		c.setBootTime(slowBoot)
		l := startLoad(c.simulation, 2*time.Second)
		time.Sleep(15 * time.Second)
		l.burst()
		l.drain(machines[0])
		l.burst()
		c.vanish(machines[1:]...)
		time.Sleep(10 * time.Second)
		c.awaitPool(3)
		for key := range l.keys.old {
			check(getKey(t.Context(), c.founder, key))
		}
		l.beginCalm(operationTimeout, time.Second)
		time.Sleep(5 * time.Second)
		l.printf("%s", l.finish())
	})
}
