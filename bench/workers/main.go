// Command workers measures how the cost of a call depends on the numbers of workers and programs.
//
// This process runs the daemon's sessions, router and store. A child process plays all workers and programs, each on
// its own Unix socket, so this process's CPU time is the daemon's.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	rounds  = flag.Int("rounds", 3, "the number of measurements, of which the median is printed")
	period  = flag.Duration("period", 2*time.Second, "the length of one measurement")
	only    = flag.String("only", "", "measure the rows whose names contain this text")
	profile = flag.String("profile", "", "a file for the CPU profile of the last row's paced calls")
)

// shape is one row of the table.
type shape struct {
	Workers, Programs int
	Instances         bool // the calls are those of methods, and each worker has an instance
}

func (s shape) String() string {
	kind := "functions"
	if s.Instances {
		kind = "methods"
	}
	return fmt.Sprintf("%s, %d workers, %d programs", kind, s.Workers, s.Programs)
}

// cost is what the daemon has used.
type cost struct {
	elapsed, cpu, lock float64 // in microseconds
	calls              float64
}

func main() {
	if socket := os.Getenv(socketVariable); socket != "" {
		runClients(socket)
		return
	}
	flag.Parse()
	fmt.Println("| | paced: calls/s | CPU, us/call | lock, us/call | waiting: % of a core " +
		"| batched: calls/s | CPU, us/call | lock, us/call |\n" + strings.Repeat("|---", 8) + "|")
	for _, s := range []shape{
		{16, 1, false}, {256, 1, false}, {4096, 1, false}, {256, 16, false}, {4096, 256, false},
		{16, 1, true}, {4096, 256, true},
	} {
		if strings.Contains(s.String(), *only) {
			measureRow(s)
		}
	}
}

func measureRow(s shape) {
	d := startDaemon(s)
	defer d.stop()
	waiting := d.measure(waitingCalls, "")
	paced := d.measure(pacedCalls, *profile)
	if workers := d.router.Workers(); workers != s.Workers {
		panic(fmt.Sprintf("%s: the node has %d workers", s, workers))
	}
	batched := d.measure(batchedCalls, "")
	fmt.Printf("| %s | %s | %.2f | %s |\n", s, paced.perCall(), 100*waiting.cpu/waiting.elapsed, batched.perCall())
}

func (c cost) perCall() string {
	return fmt.Sprintf("%.0f | %.1f | %.2f", 1e6*c.calls/c.elapsed, c.cpu/c.calls, c.lock/c.calls)
}

// measure returns the round with the median CPU time.
func (d *daemon) measure(l load, profilePath string) cost {
	d.send(command{Load: l})
	runtime.GC()
	time.Sleep(2 * time.Second) // the calls of the previous load end
	if profilePath != "" {
		check(pprof.StartCPUProfile(must(os.Create(profilePath))))
		defer pprof.StopCPUProfile()
	}
	var costs []cost
	for range *rounds {
		a := d.used()
		time.Sleep(*period)
		b := d.used()
		costs = append(costs, cost{b.elapsed - a.elapsed, b.cpu - a.cpu, b.lock - a.lock, max(1, b.calls-a.calls)})
	}
	slices.SortFunc(costs, func(a, b cost) int { return cmp.Compare(a.cpu/a.calls, b.cpu/b.calls) })
	return costs[len(costs)/2]
}

func (d *daemon) used() cost {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	counters := d.router.Counters()
	return cost{
		elapsed: float64(time.Now().UnixMicro()), cpu: float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000,
		lock: float64(counters["lock_held_micros_total"]), calls: float64(counters["calls_total"]),
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
