// Package usage keeps a node's recent history in memory: the CPU and memory that its machine uses, and
// the requests that its services have handled.
package usage

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// Interval is the time between two samples.
	Interval = 5 * time.Second
	// MaxSamples of the machine are kept: one hour.
	MaxSamples = 720
)

// Sample is what a machine used at one time.
type Sample struct {
	At     time.Time `json:"at"`
	CPU    float64   `json:"cpu"`    // cores that were busy since the previous sample
	Memory uint64    `json:"memory"` // bytes
	Store  uint64    `json:"store"`  // bytes of shared memory that hold live objects
}

// Machine is the history of one node.
type Machine struct {
	Node    yr.Node  `json:"node"`
	Cores   int      `json:"cores"`
	Memory  uint64   `json:"memory"`  // bytes of the machine, or of the cgroup that has the least left
	Samples []Sample `json:"samples"` // the oldest first
}

// Options of a Recorder.
type Options struct {
	Node     func() yr.NodeView
	Memory   func() (free, total uint64)
	Requests prometheus.Gatherer   // the frontend's metrics, at least of the services that have had new requests
	Exists   func(urn string) bool // whether a service without new requests is still registered
}

// Recorder takes the samples. It is safe for concurrent use.
type Recorder struct {
	options Options

	mu       sync.Mutex
	machine  Machine
	cpu      cpuTimes
	services map[string]*service // by URN
}

// New returns a Recorder that has no samples.
func New(o Options) *Recorder {
	machine := Machine{Node: o.Node().ID, Samples: make([]Sample, 0, MaxSamples)}
	return &Recorder{options: o, machine: machine, services: map[string]*service{}}
}

// Run takes samples until ctx ends. They are taken at multiples of Interval, so those of different nodes line up.
func (r *Recorder) Run(ctx context.Context) {
	for {
		stat, _ := os.ReadFile("/proc/stat") // without it the machine has no history
		now := time.Now().Truncate(Interval)
		r.sampleMachine(now, parseCPU(string(stat)))
		r.sampleServices(now)
		if !retry.Sleep(ctx, time.Until(now.Add(Interval))) {
			return
		}
	}
}

// Machine returns the machine's history, limited to the latest samples.
func (r *Recorder) Machine(samples int) Machine {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.machine
	m.Samples = append([]Sample{}, m.Samples[max(0, len(m.Samples)-samples):]...)
	return m
}

func (r *Recorder) sampleMachine(now time.Time, cpu cpuTimes) {
	free, total := r.options.Memory()
	store := r.options.Node().Store.Live
	r.mu.Lock()
	defer r.mu.Unlock()
	before, m := r.cpu, &r.machine
	r.cpu, m.Cores, m.Memory = cpu, cpu.cores, total
	if before.all == 0 || cpu.all <= before.all {
		return
	}
	fraction := min(1, max(0, (cpu.busy-before.busy)/(cpu.all-before.all)))
	if len(m.Samples) == MaxSamples {
		m.Samples = slices.Delete(m.Samples, 0, 1)
	}
	m.Samples = append(m.Samples, Sample{At: now, CPU: round(fraction*float64(cpu.cores), 1e3), Memory: total - min(free, total), Store: store})
}

// cpuTimes are clock ticks of all cores since the machine started.
type cpuTimes struct {
	busy, all float64
	cores     int
}

// parseCPU reads /proc/stat; see proc_stat(5).
func parseCPU(stat string) (t cpuTimes) {
	const idle, iowait, steal = 4, 5, 8 // the columns after steal are also counted in the first ones
	for line := range strings.Lines(stat) {
		if !strings.HasPrefix(line, "cpu") {
			break
		}
		fields := strings.Fields(line)
		if fields[0] != "cpu" {
			t.cores++
			continue
		}
		for i := 1; i < len(fields) && i <= steal; i++ {
			ticks, _ := strconv.ParseFloat(fields[i], 64)
			t.all += ticks
			if i != idle && i != iowait {
				t.busy += ticks
			}
		}
	}
	return t
}
