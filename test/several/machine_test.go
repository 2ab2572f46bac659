//go:build long

package several

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/fault"
	"yr/test/harness/lab"
)

// TestLongWrongClocks sets the clocks of a master and of another node wrong, in both directions, and cuts the node off
// meanwhile, so that it has to register with that clock.
func TestLongWrongClocks(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	l := startLoad(t, c.Nodes[2], "c", "call", "create", "instance", "object")
	faults := survives(t, fault.Fault{
		Name: "wrong clocks",
		Begin: func() error {
			if err := fault.SetClock(a.Child(), 36*time.Hour); err != nil {
				return err
			}
			if err := fault.SetClock(b.Child(), -36*time.Hour); err != nil {
				return err
			}
			return c.Lab.Isolate(b.Host)
		},
		End: c.Lab.Heal,
	}, 7, l)
	require.NoError(t, l.tally(faults).Err())
	c.Whole()
	for _, n := range c.Nodes {
		run(n, warmUp)
	}
	require.NoError(t, fault.SetClock(a.Child(), 0), "and right again, backwards by a day and a half")
	c.Whole()
	run(b, warmUp)
}

// TestLongSlowAndLossyNetwork works over lines as they are between cities.
func TestLongSlowAndLossyNetwork(t *testing.T) {
	t.Parallel()
	if err := unix.Access("/dev/net/tun", unix.R_OK|unix.W_OK); err != nil {
		t.Skip("slow lines need /dev/net/tun: ", err)
	}
	c := harness.StartComputer(t, 1, 2)
	seed := fault.Seed()
	t.Logf("%s=%d", fault.SeedVariable, seed)
	line := lab.Line{Delay: 20 * time.Millisecond, Jitter: 10 * time.Millisecond, Loss: 0.01}
	each := func(do func(from, to *lab.Host) error) func() error {
		return func() error {
			for _, from := range c.Lab.Hosts {
				for _, to := range c.Lab.Hosts {
					if from == to {
						continue
					}
					if err := do(from, to); err != nil {
						return err
					}
				}
			}
			return nil
		}
	}
	l := startLoad(t, c.Nodes[0], harness.Far, "call", "create", "instance", "object")
	faults := survives(t, fault.Fault{
		Name:  "slow and lossy lines",
		Begin: each(func(from, to *lab.Host) error { return from.Slow(to, line, seed) }),
		End:   each(func(from, to *lab.Host) error { return from.Fast(to) }),
	}, 8, l)
	requireNoFailure(t, l, faults)
}

// TestLongOneWayLink has what a node sends vanish, while it still hears the others: it must not be half there for ever.
func TestLongOneWayLink(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 1, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	l := startLoad(t, a, harness.Far, "call", "instance", "object")
	ordinary := startLoad(t, a, harness.Far, "create") // It has no retries, so it may wait for the node.
	faults := survives(t, fault.Fault{
		Name:  "b is heard by nobody",
		Begin: func() error { return b.Host.Blackhole(c.Lab.Hosts...) },
		End:   func() error { return b.Host.Reach(c.Lab.Hosts...) },
	}, 8, l)
	require.NoError(t, l.tally(faults).Err())
	c.Whole()
	requireNoFailure(t, ordinary, faults)
	run(b, warmUp)
}

func requireNoFailure(t *testing.T, l *load, faults []fault.Event) {
	t.Helper()
	counted := l.tally(faults)
	require.NoError(t, counted.Err())
	require.Zero(t, counted.Outcomes["failed"], counted.Failures())
}

// TestLongMasterWithAFullDisk fills the disk of the only master: what needs the disk is refused with an error of its kind,
// the rest goes on, and what was acknowledged is there afterwards.
func TestLongMasterWithAFullDisk(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	dir := filepath.Join(a.Prefix, "data")
	disk, err := fault.Mount(dir, 256<<20)
	require.NoError(t, err)
	c.Lab.After("umount -l '" + dir + "' 2>/dev/null")
	t.Cleanup(func() { _ = disk.Unmount() })
	a.MayCrash()
	c.StartMasters(1)
	b.Join()
	c.Whole()
	told := memory{}
	told.cordons(a, 4)

	l := startLoad(t, b, "b", "call", "create", "instance")
	faults := survives(t, fault.Fault{
		Name: "full disk",
		Begin: func() error {
			if err := disk.Fill(); err != nil {
				return err
			}
			told.cordons(a, 2)
			return nil
		},
		End: disk.Free,
	}, 5, l)
	require.NoError(t, l.tally(faults).Err())
	told.must(c)
	c.Whole()
	run(a, `
yr.init()
where = where.options(on("b"))
assert yr.get(where.invoke()) == "b"
`)
}

// TestLongMasterWhoseDiskFails has every fsync of the only master fail. It must not go on as if it had written.
func TestLongMasterWhoseDiskFails(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 2)
	a, b := c.Nodes[0], c.Nodes[1]
	a.MayCrash()
	c.StartMasters(1)
	b.Join()
	c.Whole()
	told := memory{false: true}
	l := startLoad(t, b, "b", "call", "create", "instance")
	var stop func()
	faults := survives(t, fault.Fault{
		Name: "fsync fails",
		Begin: func() (err error) {
			if stop, err = fault.FailSync(a.Child()); err != nil {
				t.Skip(err)
			}
			told.cordons(a, 5)
			return nil
		},
		End: func() error { stop(); return nil },
	}, 4, l)
	require.NoError(t, l.tally(faults).Err())
	told.must(c)
	c.Whole()
}

// memory is what a computer may remember of its first node: whether it is cordoned, as acknowledged last or asked for
// since then. The load runs on the second one, which goes on making instances all the while.
type memory map[bool]bool

// cordons cordons and uncordons the first node in turn.
func (m memory) cordons(at *harness.Node, times int) {
	for i := range times {
		cordon := i%2 == 0
		command := "uncordon"
		if cordon {
			command = "cordon"
		}
		if at.Yr(command, at.Name).Code == 0 {
			clear(m)
		}
		m[cordon] = true
	}
}

// must waits until the computer remembers, and uncordons the node then. A master that gave up on its disk may have to be
// started again, on the same directory.
func (m memory) must(c *harness.Computer) {
	a := c.Nodes[0]
	if !a.Session.Alive() {
		c.Again(a)
	}
	harness.Eventually(c.T(), "the last acknowledged state of a", func() (bool, string) {
		views, err := a.Views()
		return err == nil && len(views) == 2 && m[cordoned(a, a)], fmt.Sprint(views, err)
	})
	if cordoned(a, a) {
		a.MustYr("uncordon", a.Name)
	}
}

// cordoned asks a node whether another one is cordoned.
func cordoned(at, node *harness.Node) bool {
	views, err := at.Views()
	if err != nil {
		return false
	}
	for _, v := range views {
		if string(v.ID) == node.Name {
			return v.State == yr.NodeCordoned
		}
	}
	return false
}

// survives keeps a fault in place for at least so many seconds, and then until every load goes on in spite of it.
func survives(t *testing.T, f fault.Fault, seconds int, loads ...*load) []fault.Event {
	t.Helper()
	undo, lasts := f.End, time.Duration(seconds)*time.Second
	f.End = func() error {
		for _, l := range loads {
			l.goesOn()
		}
		if undo == nil {
			return nil
		}
		return undo()
	}
	faults, err := fault.Schedule{Count: 1, Menu: []fault.Fault{f}, Lasts: [2]time.Duration{lasts, lasts}}.Run(t.Context())
	require.NoError(t, err)
	return faults
}
