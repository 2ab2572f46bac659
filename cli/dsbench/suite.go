package dsbench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/yr"
)

// Suite measures cases one after the other: all nodes of Set write, then all of Get
// read what those wrote, then the first of Get deletes it.
type Suite struct {
	Cases     []Case
	Scale     float64 // part of the keys of each case; 0: all
	Prefix    string
	Set, Get  []string // HOST:PORT of nodes
	Operation string   // Set, Get, Delete or "all"
	// Sources is how many nodes wrote what is only read or deleted now; 0: len(Set).
	Sources    int
	Concurrent bool // write, then write and read at once, then delete
	SkipLocal  bool // a node does not read what it wrote
	NUMA       string
	Version    string
	Dir        string // where the directory of results is made
	Out        io.Writer
}

// cleanUp bounds the deletion of what a failed case has left.
const cleanUp = time.Minute

// Run measures and leaves a directory with the figures and a log.
func (s *Suite) Run(ctx context.Context) error {
	if err := s.check(); err != nil {
		return err
	}
	name := "bench_kv_" + time.Now().UTC().Format("20060102150405")
	dir := filepath.Join(s.Dir, "result_"+name)
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return yr.Wrap("dsbench", yr.ParamInvalid, err)
	}
	log, err := os.Create(filepath.Join(dir, "run.log"))
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	csv, err := os.Create(filepath.Join(dir, "bench_result_"+name+".csv"))
	if err != nil {
		return err
	}
	defer func() { _ = csv.Close() }()
	out := io.MultiWriter(s.Out, log)
	p := &program{numa: s.NUMA, log: log}
	if err := s.describe(ctx, p, out); err != nil {
		return err
	}
	r := newReport(out, csv)
	defer r.end()
	for i, c := range s.Cases {
		if s.Scale > 0 {
			c = c.Scaled(s.Scale)
		}
		if err := s.measure(ctx, p, c, func(result *Result) { r.row(i+1, result) }); err != nil {
			return fmt.Errorf("case %d (%d keys of %s): %w", i+1, c.Num, c.Size, err)
		}
	}
	return nil
}

func (s *Suite) check() error {
	for _, c := range s.Cases {
		if err := c.Check(); err != nil {
			return err
		}
	}
	if err := CheckPrefix(s.Prefix); err != nil {
		return err
	}
	writes := s.Operation == "all" || s.Operation == Set
	switch {
	case !slices.Contains([]string{"all", Set, Get, Delete}, s.Operation):
		return wrong("operation must be all, set, get or del.")
	case writes && len(s.Set) == 0, s.Operation != Set && len(s.Get) == 0:
		return wrong("name the nodes with --set_worker_addresses and --get_worker_addresses.")
	case s.Scale < 0 || s.Scale > 1:
		return wrong("scale must be above 0 and at most 1.")
	}
	return s.checkSources(writes)
}

// checkSources refuses options that speak of other nodes than those that write or read.
func (s *Suite) checkSources(writes bool) error {
	reads := s.Operation == "all" || s.Operation == Get
	switch {
	case s.Sources < 0:
		return wrong("source_worker_num must be at least 1.")
	case writes && s.Sources != 0:
		return wrong("source_worker_num says who wrote what is only read or deleted now; it goes with --operation get or del.")
	case s.Sources != 0 && len(s.Set) != 0 && s.Sources != len(s.Set):
		return wrong("source_worker_num is %d, but there are %d set_worker_addresses; leave one of them out.", s.Sources, len(s.Set))
	case s.SkipLocal && !reads:
		return wrong("skip_local concerns reading; it does not go with --operation %s.", s.Operation)
	case s.SkipLocal && len(s.Set) == 0:
		return wrong("skip_local needs set_worker_addresses, to know what a node wrote itself.")
	case s.Concurrent && s.Operation != "all":
		return wrong("concurrent writes and reads at the same time; it does not go with --operation %s.", s.Operation)
	}
	return nil
}

// describe prints on what the figures were made.
func (s *Suite) describe(ctx context.Context, p *program, out io.Writer) error {
	var machines, workers [][]string
	seen := make(map[string]bool)
	for _, address := range slices.Concat(s.Set, s.Get) {
		if seen[address] {
			continue
		}
		seen[address] = true
		text, err := p.run(ctx, address, "node", "--worker_address="+address)
		if err != nil {
			return err
		}
		var d Description
		if err := json.Unmarshal([]byte(text), &d); err != nil {
			return yr.E("dsbench", yr.Internal, "node %s does not say what it is: %s", address, text)
		}
		if host := d.Machine.IP; !seen[host] {
			seen[host] = true
			machines = append(machines, d.Machine.row())
		}
		workers = append(workers, d.Worker.row())
	}
	grid(out, "Node Information:", machineHeader, machines)
	grid(out, "Worker Parameters:", workerHeader, workers)
	return nil
}

// Description is what a process says of its machine and the node there.
type Description struct {
	Machine Machine
	Worker  Worker
}

// measure runs the steps of one case. What a failed one has written is deleted.
func (s *Suite) measure(ctx context.Context, p *program, c Case, show func(*Result)) (err error) {
	sources := s.Sources
	if sources == 0 {
		sources = len(s.Set)
	}
	work := func(action string, worker string, workers, skip int) Workload {
		return Workload{Case: c, Action: action, Worker: worker, Prefix: s.Prefix, Workers: workers, SkipLocal: skip}
	}
	writers := func(action string) (all []Workload) {
		for i, w := range s.Set {
			all = append(all, work(action, w, i, -1))
		}
		return all
	}
	var readers []Workload
	for _, w := range s.Get {
		skip := -1
		if s.SkipLocal {
			skip = slices.Index(s.Set, w)
		}
		readers = append(readers, work(Get, w, sources, skip))
	}
	var steps [][]Workload
	deletes := len(s.Get) > 0
	switch {
	case s.Operation == Set:
		steps, deletes = [][]Workload{writers(Set)}, false
	case s.Operation == Get:
		steps, deletes = [][]Workload{readers}, false
	case s.Operation == Delete:
	case s.Concurrent:
		steps = [][]Workload{writers(Prefill), append(writers(Set), readers...)}
	default:
		steps = [][]Workload{writers(Set), readers}
	}
	for _, step := range steps {
		if err = together(ctx, p, step, show); err != nil {
			break
		}
	}
	if !deletes {
		return err
	}
	last := []Workload{work(Delete, s.Get[0], sources, -1)}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUp)
		defer cancel()
		_ = together(ctx, p, last, func(*Result) {})
		return err
	}
	return together(ctx, p, last, show)
}

// together runs workloads at the same time, each in a process of its own.
func together(ctx context.Context, p *program, all []Workload, show func(*Result)) error {
	results := make([]Result, len(all))
	g, ctx := errgroup.WithContext(ctx)
	for i := range all {
		g.Go(func() error {
			results[i].Workload = all[i]
			out, err := p.run(ctx, all[i].Worker, all[i].args()...)
			if err != nil {
				return err
			}
			return results[i].readLine(out)
		})
	}
	if err := g.Wait(); err != nil {
		if errors.Is(err, yr.StoreFull) {
			err = fmt.Errorf("%w; --scale 0.1 uses a tenth of the keys", err)
		}
		return err
	}
	for i := range results {
		show(&results[i])
	}
	return nil
}
