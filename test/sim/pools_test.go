package sim

// A node pool whose provider starts simulated machines, while masters, machines and the provider fail.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"yr/master/pools/provider"
	"yr/pkg/config"
	"yr/pkg/credential"
	"yr/pkg/quota"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

// cloud is the provider. Only its nodes have the resource "pooled".
type cloud struct {
	*simulation
	pool   config.Pool
	quotas map[yr.Tenant]quota.Limits // of the nodes that start from now on

	noPermanentCores bool // likewise

	lock     sync.Mutex
	machines map[yr.Node]*node // nil while it boots
	bootTime time.Duration
	starts   int
	mishaps  []string // of the next starts
}

func startCloud(t *testing.T, seed uint64, masters int, bootTime time.Duration, options ...func(*cloud)) *cloud {
	c := &cloud{bootTime: bootTime, machines: map[yr.Node]*node{}, pool: config.Pool{
		Pool: yr.Pool{
			Name: "p", Max: 10, IdleTime: 8 * time.Second, Labels: map[string][]string{yr.PoolLabel: {"p"}},
			Resources: yr.Resources{yr.CPU: yr.Amount(8000), yr.Memory: yr.Amount(4096), "pooled": yr.Amount(1)},
		},
		StartTimeout: bootTime + 25*time.Second, ProviderTimeout: 3 * time.Second,
	}}
	startCluster(t, seed, masters, 1, func(s *simulation) {
		c.simulation, s.cloud = s, c
		for _, apply := range options {
			apply(c)
		}
	})
	return c
}

// configure adds the pool to a master's settings, and its resource and label to those of its nodes.
func (c *cloud) configure(n *node, s *config.Settings) {
	s.Tenants.Quotas = c.quotas
	if !n.pooled && c.noPermanentCores {
		s.Resources[yr.CPU] = 0
	}
	if n.master {
		s.Pools = []config.Pool{c.pool}
	} else if n.pooled {
		s.Resources["pooled"], s.Labels[yr.PoolLabel] = yr.Amount(1), []string{"p"}
	}
}

func (c *cloud) Start(ctx context.Context, name yr.Node, text string) error {
	c.lock.Lock()
	mishap, bootTime := "", c.bootTime
	if len(c.mishaps) > 0 {
		mishap, c.mishaps = c.mishaps[0], c.mishaps[1:]
	}
	c.starts++
	if mishap != "refusal" {
		c.machines[name] = nil
	}
	c.lock.Unlock()
	c.printf("start of %s %s", name, mishap)
	switch mishap {
	case "refusal":
		return errors.New("sold out")
	case "hang":
		<-ctx.Done()
	case "":
		time.AfterFunc(bootTime, func() { c.boot(text) })
	}
	return ctx.Err()
}

func (c *cloud) boot(text string) {
	given, err := credential.Parse(text)
	check(err)
	got, err := given.Redeem(func(request credential.Request) (response credential.Response, err error) {
		for range 40 {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			err = c.outside.request(ctx, pick(c.random, c.masters()), http.MethodPost, credential.Path, request, &response)
			cancel()
			if err == nil {
				break
			}
			time.Sleep(300 * time.Millisecond)
		}
		return response, err
	})
	c.lock.Lock()
	defer c.lock.Unlock()
	if _, exists := c.machines[given.Node]; exists && err == nil && got == token {
		c.machines[given.Node] = c.addNode(false, func(n *node) { n.name, n.pooled = given.Node, true })
	}
}

// Stop cuts the power, so whatever the drain has left on the node is lost.
func (c *cloud) Stop(_ context.Context, name yr.Node) error {
	c.printf("stop of %s", name)
	c.lock.Lock()
	n := c.machines[name]
	delete(c.machines, name)
	c.lock.Unlock()
	if n != nil {
		n.powerOff()
		c.forget(n)
	}
	return nil
}

func (c *cloud) List(context.Context) (map[yr.Node]provider.Machine, error) {
	c.lock.Lock()
	defer c.lock.Unlock()
	listed := map[yr.Node]provider.Machine{}
	for name := range c.machines {
		listed[name] = provider.Machine{}
	}
	return listed, nil
}

// expectStarts checks and resets the number of requests.
func (c *cloud) expectStarts(want int) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.starts != want {
		c.violationf("%d machines were requested instead of %d", c.starts, want)
	}
	c.starts = 0
}

func (c *cloud) awaitZero() {
	c.eventually("the pool is empty", 2*time.Minute, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		var status yr.PoolStatus
		err := c.outside.request(ctx, c.founder, http.MethodGet, "/yr/v1/pools", nil, &status)
		if left, _ := c.List(ctx); len(left) > 0 || len(status.Pools) == 0 || len(status.Pools[0].Machines) > 0 {
			return errors.Join(err, fmt.Errorf("the provider has %v, and the leader %+v", left, status))
		}
		return nil
	})
}

var wholePoolNode = sdk.InvokeOptions{CustomResources: map[string]float64{"pooled": 1}}

func TestABurstRequestsExactlyItsNodesAtOnce(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startCloud(t, 1, 1, 3*time.Second)
		check(c.founder.inProgram(t.Context(), func(ctx context.Context, client *sdk.Client) error {
			var calls []*sdk.Ref
			for number := range 8 {
				calls = append(calls, client.Function("work", "double").With(wholePoolNode).Call(ctx, number))
			}
			time.Sleep(time.Second)
			c.expectStarts(8)
			for number, call := range calls {
				check(callLoad{c.simulation}.expect(ctx, call, 2*number))
			}
			return nil
		}))
		c.awaitZero()
		c.expectStarts(0)
	})
}

func TestAQuotaBoundsAPool(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startCloud(t, 1, 1, time.Second)
		c.quotas = map[yr.Tenant]quota.Limits{yr.DefaultTenant: {quota.Instances: 2}}
		home := c.addNode(false)
		c.awaitHealthy()
		time.Sleep(time.Second) // the leader learns of the quota
		c.slowWork.Store(true)
		check(home.inProgram(t.Context(), func(ctx context.Context, client *sdk.Client) error {
			var calls []*sdk.Ref
			for number := range 60 {
				calls = append(calls, client.Function("work", "double").With(wholePoolNode).Call(ctx, number))
			}
			for number, call := range calls {
				check(callLoad{c.simulation}.expect(ctx, call, 2*number))
			}
			return nil
		}))
		c.expectStarts(2)
	})
}

func TestOnlyTheDefaultTimeoutWaitsForASlowMachine(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c, impatient := startCloud(t, 1, 1, 45*time.Second), wholePoolNode
		impatient.ScheduleTimeout = 2 * time.Second
		check(c.founder.inProgram(t.Context(), func(ctx context.Context, client *sdk.Client) error {
			class := client.ClassIn(sdk.Python, "work", "Counter")
			if _, err := class.With(impatient).Create(ctx); !errors.Is(err, yr.ResourceNotEnough) {
				c.violationf("a timeout of 2 s has ended with %v", err)
			}
			_, err := class.With(wholePoolNode).Create(ctx)
			return err
		}))
		c.expectStarts(1)
	})
}

// In each round a group needs two nodes, and the leader fails once while they are added and once while they are removed.
func TestAPoolUnderFaults(t *testing.T) {
	seed := setting("YR_SEED", 1)
	simulate(t, fmt.Sprintf("YR_SEED=%d go test ./test/sim -run %s", seed, t.Name()), func(t *testing.T) {
		c := startCloud(t, seed, 3, 3*time.Second)
		home, r := c.all()[3], newRandom(seed, 7)
		for round, f := range []struct {
			begin   func(*load, *node, *random) func()
			mishaps []string
		}{{losePower, nil}, {pause, nil}, {crashDaemon, []string{"refusal", "hang", "no join"}}} {
			failLeader := func(leader *node, after time.Duration) {
				time.Sleep(after)
				c.printf("round %d: fault of %s", round, leader.name)
				if repair := f.begin(&load{simulation: c.simulation}, leader, r); repair != nil {
					time.Sleep(3 * time.Second)
					repair()
				}
			}
			var faults sync.WaitGroup
			leader := c.healthyLeader()
			c.lock.Lock()
			c.mishaps = f.mishaps
			c.lock.Unlock()
			faults.Go(func() { failLeader(leader, r.between(0, 4*time.Second)) })
			group := sdk.ResourceGroup{
				Name: fmt.Sprint("pair-", round), Bundles: slices.Repeat([]sdk.Bundle{{CustomResources: wholePoolNode.CustomResources}}, 2),
			}
			var keys []string
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
			check(home.inProgram(ctx, func(ctx context.Context, client *sdk.Client) error {
				check(client.CreateResourceGroup(ctx, group))
				faults.Wait()
				leader = c.healthyLeader()
				keys = c.fillPoolNodes(ctx)
				return client.RemoveResourceGroup(ctx, group.Name)
			}))
			cancel()
			if f.mishaps == nil {
				c.expectStarts(2)
			}
			f.begin = crashDaemon // a master that loses power could take the values that it has just been given
			failLeader(leader, c.pool.IdleTime+r.between(-time.Second, 2*time.Second))
			c.awaitZero()
			for _, key := range keys {
				c.confirm(key+" outlives its node", func(ctx context.Context) error { return getKey(ctx, home, key) })
			}
		}
	})
}

func (c *cloud) healthyLeader() (leader *node) {
	c.awaitHealthy()
	c.eventually("a master leads", recoveryTimeout, func() (err error) {
		leader, err = c.leader()
		return err
	})
	return leader
}

// fillPoolNodes leaves a large value in the memory of each pool node, and returns the keys.
func (c *cloud) fillPoolNodes(ctx context.Context) (keys []string) {
	for _, n := range c.all() {
		if n.pooled {
			keys = append(keys, string(n.name))
			check(setKey(ctx, n, string(n.name), 200<<10, yr.MemoryOnly))
			n.endProgram()
		}
	}
	return keys
}
