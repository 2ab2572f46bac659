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
	"regexp"
	"runtime/debug"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	rounds  = flag.Int("rounds", 3, "the number of measurements, of which the median is printed")
	period  = flag.Duration("period", 2*time.Second, "the length of one measurement")
	only    = flag.String("only", "", "measure the rows that match this regular expression")
	profile = flag.String("profile", "", "a file for the CPU profile of the last row")
)

// shape is one row of the table.
type shape struct {
	Workers, Programs int
	Instances         bool   // the calls are those of methods, and each worker has an instance
	Batch             uint32 // how many calls a worker runs and answers together
}

func (s shape) String() string {
	kind := "functions"
	if s.Instances {
		kind = "methods"
	}
	return fmt.Sprintf("%s, batches of %d | %d | %d", kind, s.Batch, s.Workers, s.Programs)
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
	fmt.Println("| calls | workers | programs | calls/s | CPU, us/call | lock, us/call | all calls wait: % of a core |")
	fmt.Println(strings.Repeat("|---", 7) + "|")
	for _, s := range []shape{
		{16, 1, false, 1}, {256, 16, false, 1}, {4096, 1, false, 1}, {4096, 256, false, 1},
		{16, 1, true, 1}, {4096, 256, true, 1},
		{16, 1, false, 16}, {4096, 256, false, 16},
	} {
		if regexp.MustCompile(*only).MatchString(s.String()) {
			measureRow(s)
		}
	}
}

func measureRow(s shape) {
	d := startDaemon(s)
	defer d.stop()
	waiting, busy := d.measure(callsWait, ""), d.measure(callsEnd, *profile)
	if workers := d.router.Workers(); workers != s.Workers {
		panic(fmt.Sprintf("%s: the node has %d workers", s, workers))
	}
	fmt.Printf("| %s | %.0f | %.1f | %.1f | %.1f |\n",
		s, 1e6*busy.calls/busy.elapsed, busy.cpu/busy.calls, busy.lock/busy.calls, 100*waiting.cpu/waiting.elapsed)
}

// measure returns the round with the median CPU time.
func (d *daemon) measure(p phase, profilePath string) cost {
	d.send(command{Phase: p})
	debug.FreeOSMemory()        // of the previous row
	time.Sleep(2 * time.Second) // until the load is steady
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
	counters := d.router.Counters()
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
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
