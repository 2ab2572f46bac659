package sim

import (
	"context"
	"testing"
	"time"

	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

// The group has a bundle on each node, and each node runs an instance in its own bundle.
func TestADetachedGroupOutlivesItsOwner(t *testing.T) {
	for name, test := range map[string]struct {
		fault        func(*load, *node, *random) func()
		ownerIsHead  bool
		keepsWorkers bool // on the owner
	}{
		"crash":               {fault: crashDaemon, keepsWorkers: true},
		"crash_of_the_master": {fault: crashDaemon, ownerIsHead: true, keepsWorkers: true},
		"partition":           {fault: partition(true, true)},
		"declared_dead":       {fault: untilDead(partition(true, true))},
		"power_loss":          {fault: losePower},
		"restart_of_a_master": {fault: losePower, ownerIsHead: true},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(_ *testing.T, l *load) {
				l.quickWork.Store(true)
				owner, other := l.all()[1], l.all()[2]
				if test.ownerIsHead {
					owner = l.founder
				}
				run := func(n *node, what string, f func(context.Context, *sdk.Client) error) {
					l.within(time.Minute, what, func(ctx context.Context) error { return n.inProgram(ctx, f) })
				}
				group := spreadGroup("kept", 3, licenses)
				group.Detached = true
				for i := range group.Bundles {
					group.Bundles[i].CPU, group.Bundles[i].Memory = 1000, 1000
				}
				run(owner, "the creation", func(ctx context.Context, c *sdk.Client) error { return c.CreateResourceGroup(ctx, group) })
				useAllBundles := func(first int) {
					for bundle := 1; bundle <= 3; bundle++ {
						run(other, "a call", func(ctx context.Context, c *sdk.Client) error {
							options := sdk.InvokeOptions{ResourceGroup: group.Name, ResourceGroupBundle: bundle}
							return c.Function("work", "double").With(options).Call(ctx, first+bundle).Wait(ctx)
						})
					}
				}
				useAllBundles(0)
				counters := map[*node]*sdk.Instance{}
				for _, n := range l.all() {
					run(n, "an instance", func(ctx context.Context, c *sdk.Client) (err error) {
						options := sdk.InvokeOptions{ResourceGroup: group.Name}
						counters[n], err = c.Class("work", "Counter").With(options).Create(ctx)
						return err
					})
				}

				repair := test.fault(l, owner, newRandom(1, 1))
				time.Sleep(15 * time.Second)
				if repair != nil {
					repair()
				}
				l.awaitHealthy()
				time.Sleep(35 * time.Second) // every bundle is compared with the record
				useAllBundles(10)
				for n, counter := range counters {
					if n != owner || test.keepsWorkers {
						l.within(time.Minute, "the instance on "+string(n.name), func(ctx context.Context) error {
							return callLoad{l.simulation}.expect(ctx, counter.Call(ctx, "increment", int(n.ip.As4()[3]), 1), 1)
						})
					}
				}
				run(owner, "the removal", func(ctx context.Context, c *sdk.Client) error {
					if err := c.CreateResourceGroup(ctx, group); yr.CodeOf(err) != yr.InstanceDuplicated {
						l.violationf("a second group of that name has the error %v", err)
					}
					return c.RemoveResourceGroup(ctx, group.Name)
				})
				l.founder.crashDaemon() // a record that was left would come back
				l.awaitHealthy()
				(&groupLoad{simulation: l.simulation}).verify()
			})
		})
	}
}

func TestAHandleFollowsADetachedInstanceToItsNextHome(t *testing.T) {
	t.Run("stop", func(t *testing.T) { followDetached(t, (*node).stop) })
	t.Run("crash_and_power_loss", func(t *testing.T) {
		followDetached(t, func(home *node) {
			home.crashDaemon()
			time.Sleep(5 * time.Second)
			home.powerOff()
		})
	})
}

func followDetached(t *testing.T, end func(home *node)) {
	t.Helper()
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		l.quickWork.Store(true)
		home, r, instances := l.all()[1], &recoverable{}, &instanceLoad{simulation: l.simulation}
		r.createDetached(t.Context(), home)
		check(l.all()[2].inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			handle, err := c.InstanceWithID(sdk.Python, r.handle.ID())
			check(err)
			check(instances.visit(ctx, r, handle, 1))
			time.Sleep(time.Second)
			end(home)
			l.within(15*time.Second, "a call", func(ctx context.Context) error { return instances.visit(ctx, r, handle, 2) })
			return nil
		}))
	})
}

func TestAnExpendableInstanceIsReplacedWhileItsHomeIsUnreachable(t *testing.T) {
	scenario(t, 1, 2, func(t *testing.T, l *load) {
		l.quickWork.Store(true)
		home, options := l.all()[1], on(l.all()[2])
		options.Name, options.Detached, options.CustomResources = "replica", true, licensed(licenses)
		options.EnvVars = map[string]string{"YR_WORKER_EXPENDABLE": "1"}
		create := func(n *node, number int) {
			l.within(10*time.Second, "the creation", func(ctx context.Context) error {
				return n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
					instance, err := c.Class("work", "Counter").With(options).Create(ctx)
					check(err)
					return callLoad{l.simulation}.expect(ctx, instance.Call(ctx, "increment", number, 1), 1)
				})
			})
		}
		create(home, 1)
		home.powerOff()
		create(l.founder, 2) // it needs the name and the licenses of the first
	})
}

// reviveOnMaster creates a detached instance on a host. The master becomes its home while its creator's node is cut off.
func (l *load) reviveOnMaster(ctx context.Context, c *sdk.Client, creator, host *node) {
	options := on(host)
	options.Name, options.Detached, options.RecoverRetryTimes = "revived", true, 100
	_, err := c.Class("recoverable", "Visitor").With(options).Create(ctx, 0)
	check(err)
	time.Sleep(2 * time.Second)
	reconnect := partition(true, true)(l, creator, nil)
	time.Sleep(10 * time.Second)
	reconnect()
	l.awaitHealthy()
	time.Sleep(5 * time.Second)
}

// The node that has revived an instance counts its job as ended. A restarted daemon must not learn that from it.
func TestAProgramOutlivesACrashBesideItsRevivedInstance(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		n := l.all()[1]
		check(n.withProgram(func(p *program) error {
			return p.use(t.Context(), func(ctx context.Context, c *sdk.Client) error {
				l.reviveOnMaster(ctx, c, n, n)
				p.setPaused(true) // it resumes after the master has reported to the new daemon
				n.crashDaemon()
				time.Sleep(2 * time.Second)
				p.setPaused(false)
				return callLoad{l.simulation}.expect(ctx, c.Function("work", "double").Call(ctx, 21), 42)
			})
		}))
	})
}

func TestAProgramsInstanceOutlivesACrashBesideItsRevivedInstance(t *testing.T) {
	for name, crashed := range map[string]int{"of_the_new_home": 0, "of_the_host": 2} {
		t.Run(name, func(t *testing.T) {
			scenario(t, 1, 2, func(t *testing.T, l *load) {
				creator, host := l.all()[1], l.all()[2]
				check(creator.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
					l.reviveOnMaster(ctx, c, creator, host)
					counter, err := c.Class("work", "Counter").With(on(host)).Create(ctx)
					check(err)
					check(callLoad{l.simulation}.expect(ctx, counter.Call(ctx, "increment", 0, 1), 1))
					l.all()[crashed].crashDaemon()
					time.Sleep(10 * time.Second)
					return callLoad{l.simulation}.expect(ctx, counter.Call(ctx, "increment", 0, 2), 2)
				}))
			})
		})
	}
}
