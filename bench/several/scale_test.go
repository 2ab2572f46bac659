package several

import (
	_ "embed" // the program
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/bench/figures"
	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/lab"
)

//go:embed broadcast.py
var broadcast string

const (
	masters    = 3
	idleAfter  = 11 * time.Second // by then unused links rest
	idleWindow = 5 * time.Second
	objectSize = 16_000_000
	// cableMegabits is so little that the cables decide how long a broadcast takes, and not the cores that all nodes share.
	cableMegabits = 400
)

// BenchmarkScale shows whether a node costs more in a larger cluster. Rows about nodes give their median, least and most.
func BenchmarkScale(b *testing.B) {
	for _, n := range []int{8, 64} {
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			c := harness.NewComputer(b, n)
			for _, measure := range []func(*testing.B, *harness.Computer, figures.Table){
				measureJoining, measureIdling, measureOutageOfMasters, measureBroadcast,
			} {
				t := figures.NewTable(os.Stdout)
				measure(b, c, t)
				t.Print()
			}
			var stops sync.WaitGroup // one by one, each would move the slots again
			for _, n := range c.Nodes[masters:] {
				stops.Go(n.Stop)
			}
			stops.Wait()
		})
	}
}

// measureJoining times the last nodes, one by one. The others start in waves: all at once they would leave the masters
// no time on the cores that they share.
func measureJoining(b *testing.B, c *harness.Computer, t figures.Table) {
	const timed, wave = 3, 6
	began := time.Now()
	c.StartMasters(masters)
	last := len(c.Nodes) - timed
	for nodes := range slices.Chunk(c.Nodes[masters:last], wave) {
		c.Join(nodes)
	}
	t.Row(fmt.Sprint(last, " nodes start, and the slots are spread"), "s", []float64{slotsSettled(b, c.Nodes[0]).Sub(began).Seconds()}, nil, "")
	var joined, settled []float64
	for _, n := range c.Nodes[last:] {
		began := time.Now()
		n.Join()
		joined = append(joined, time.Since(began).Seconds())
		settled = append(settled, max(slotsSettled(b, c.Nodes[0]).Sub(began).Seconds(), joined[len(joined)-1]))
	}
	t.Row("one more: yr start returns", "s", joined, nil, "")
	t.Row("one more: it has its slots", "s", settled, nil, "")
	c.Whole()
}

// slotsSettled returns when the slot map changed for the last time.
func slotsSettled(b *testing.B, n *harness.Node) (changed time.Time) {
	api := n.API()
	defer api.Close()
	for version := uint64(0); changed.IsZero() || time.Since(changed) < 2*time.Second; time.Sleep(50 * time.Millisecond) {
		view, err := api.DataSystem(b.Context())
		require.NoError(b, err)
		if view.Version != version {
			version, changed = view.Version, time.Now()
		}
	}
	return changed
}

func measureIdling(b *testing.B, c *harness.Computer, t figures.Table) {
	time.Sleep(idleAfter)
	before := usages(b, c)
	time.Sleep(idleWindow)
	after := usages(b, c)
	for _, row := range []struct {
		what, unit string
		of         func(was, is usage) float64
	}{
		{"CPU", "ms/s", cpuRate},
		{"memory", "MB", func(_, is usage) float64 { return is.memory / 1e6 }},
		{"connections", "", func(_, is usage) float64 { return float64(is.connections) }},
		{"sent", "kB/s", func(was, is usage) float64 { return float64(is.Sent-was.Sent) / 1e3 / is.at.Sub(was.at).Seconds() }},
	} {
		var all []float64
		for i := range before {
			all = append(all, row.of(before[i], after[i]))
		}
		t.Row("idle master, "+row.what, row.unit, all[:masters], nil, "")
		t.Row("idle agent, "+row.what, row.unit, all[masters:], nil, "")
	}
}

// cpuRate returns the CPU time between two readings, in ms/s.
func cpuRate(was, is usage) float64 { return (is.cpu - was.cpu) / 1e6 / is.at.Sub(was.at).Seconds() }

// measureOutageOfMasters shows whether the lack of a leader causes load, which would delay the leader's return.
func measureOutageOfMasters(b *testing.B, c *harness.Computer, t figures.Table) {
	for _, n := range c.Nodes[:masters] {
		require.NoError(b, c.Lab.Isolate(n.Host))
	}
	<-time.After(yr.DefaultUnreachableTimeout)
	before := usages(b, c)
	<-time.After(idleWindow)
	var cpu []float64
	for i, is := range usages(b, c) {
		cpu = append(cpu, cpuRate(before[i], is))
	}
	require.NoError(b, c.Lab.Heal())
	ended := time.Now()
	c.Whole()
	t.Row("agent without a leader, CPU", "ms/s", cpu[masters:], nil, "")
	t.Row("after the outage, every node has listed all as ready", "s", []float64{time.Since(ended).Seconds()}, nil, "")
	slotsSettled(b, c.Nodes[0])
}

func measureBroadcast(b *testing.B, c *harness.Computer, t figures.Table) {
	arguments := []string{strconv.Itoa(objectSize)}
	for _, n := range c.Nodes[1:] {
		arguments = append(arguments, n.Name)
	}
	driver := c.Nodes[0].Python(broadcast, arguments...)
	driver.Says("ready")
	for _, n := range c.Nodes {
		require.NoError(b, n.Host.Limit(cableMegabits))
	}
	before := usages(b, c)
	driver.Tell("go")
	var one, all float64
	output := driver.MustEnd()
	_, times, _ := strings.Cut(output, "seconds:") // warnings about long waits can come first
	_, err := fmt.Sscan(times, &one, &all)
	require.NoError(b, err, output)
	var sent []float64
	for i, is := range usages(b, c) {
		sent = append(sent, float64(is.Sent-before[i].Sent)/objectSize)
	}
	sent[0]-- // the object that one node has read
	t.Row(fmt.Sprintf("%d MB to one node at %d Mbit/s", objectSize/1_000_000, cableMegabits), "s", []float64{one}, nil, "")
	t.Row("to all nodes", "s", []float64{all}, []float64{all / one}, "")
	t.Row("copies that the busiest node has sent", "", []float64{slices.Max(sent)}, nil, "")
}

// usage is that of a node's daemon and its parent.
type usage struct {
	lab.Traffic
	at          time.Time
	cpu         float64 // ns
	memory      float64 // bytes that are its own: without the program's code, which all share
	connections int
}

func usages(b *testing.B, c *harness.Computer) (all []usage) {
	for _, n := range c.Nodes {
		u := usage{at: time.Now()}
		var err error
		u.Traffic, err = n.Host.Traffic()
		require.NoError(b, err)
		u.connections, err = n.Host.Connections()
		require.NoError(b, err)
		for _, pid := range []int{n.Parent(), n.Child()} {
			threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
			for _, thread := range threads {
				u.cpu += numberAfter(b, thread, "")
			}
			status := fmt.Sprintf("/proc/%d/status", pid)
			u.memory += 1024 * (numberAfter(b, status, "RssAnon:") + numberAfter(b, status, "RssShmem:"))
		}
		all = append(all, u)
	}
	return all
}

func numberAfter(b *testing.B, path, label string) (number float64) {
	text, err := os.ReadFile(path)
	require.NoError(b, err)
	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &number)
	require.NoError(b, err)
	return number
}
