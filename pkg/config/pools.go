package config

// The tables [pools.NAME]. A mistake in them costs machines, so an unknown key is an error and not a warning.

import (
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/pkg/yr"
)

// Pool is a node pool and the provider of its machines.
type Pool struct {
	yr.Pool
	Provider string         // "command", "slurm" or "kubernetes"
	Table    map[string]any // as it was written

	StartTimeout    time.Duration // from the request for a machine to its node's first report
	QueueTimeout    time.Duration // how long a request may be queued before StartTimeout begins
	ListInterval    time.Duration // the least time between two lists of the machines; 0: as needed
	ProviderTimeout time.Duration // of one request to the provider
	DrainTimeout    time.Duration // of a node that has got a notice of preemption

	PreemptionCommand string // a shell command that succeeds on a machine that is about to be preempted

	Command     []string // of the command provider
	Slurm       Slurm
	PodTemplate string // the name of the Kubernetes provider's PodTemplate
}

// Slurm describes the jobs of a pool.
type Slurm struct {
	Options    []string      // of sbatch
	TimeLimit  time.Duration // 0: the partition's
	Setup      string        // shell commands that run before the node starts
	Binary     string        // yr on the compute nodes; empty: the same path as on the master
	StartArgs  []string      // further arguments of `yr start`
	OmitMemory bool          // jobs have no option for memory, which some sites refuse
}

const (
	maxPoolNodes   = 10_000
	maxPoolSeconds = 7 * 86400
	maxPoolDevices = 256
	maxPoolAmount  = 1e9

	// SlurmStopTime is what a node has between the end of its drain and its job's time limit.
	SlurmStopTime = 30 * time.Second
	// slurmSignalSlack is how much earlier than requested Slurm may signal a job.
	slurmSignalSlack = time.Minute
)

// poolName keeps the names of machines valid for pods and for the hosts of common clouds.
var poolName = regexp.MustCompile(`^[a-z]([a-z0-9-]{0,28}[a-z0-9])?$`)

func (r *reader) pools() (pools []Pool) {
	tables := r.c.table("pools")
	if tables == nil && r.c.get("pools") != nil {
		r.fail(wrong([]string{"pools"}, r.text("pools"), "a table for each pool, as in [pools.cpu]"))
	}
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		pools = append(pools, r.pool(name, tables[name]))
	}
	return pools
}

func (r *reader) pool(name string, value any) Pool {
	table, isTable := value.(map[string]any)
	if !isTable || !poolName.MatchString(name) {
		r.fail(wrong([]string{"pools", "NAME"}, name, "a table whose name has up to 30 lowercase letters, digits and hyphens"))
		return Pool{}
	}
	return (&poolReader{parent: r, name: name, table: table}).read()
}

// ReadPool reads the table of one pool.
func ReadPool(name string, table map[string]any) (*Pool, error) {
	r := &reader{}
	pool := r.pool(name, table)
	return &pool, r.err
}

// poolReader reads the table of one pool.
type poolReader struct {
	parent *reader
	name   string
	table  map[string]any
	known  []string // the keys that were looked up
}

func (r *poolReader) read() Pool {
	p := Pool{Provider: poolValue[string](r, "provider", "a text"), Table: r.table}
	p.Name, p.Resources, p.Labels = r.name, r.resources(), r.labels()
	p.Max = r.integer("max", -1, 0, maxPoolNodes)
	p.Min = r.integer("min", 0, 0, p.Max)
	p.IdleTime = r.seconds("idle_seconds", 300, maxPoolSeconds)
	p.KeepsWorkers = poolValue[bool](r, "keep_workers", "true or false")
	p.ProviderTimeout = r.seconds("provider_timeout_seconds", 120, 3600)
	p.DrainTimeout = r.seconds("drain_seconds", 90, 12*3600)
	p.PreemptionCommand = poolValue[string](r, "preemption_command", "a shell command")
	startSeconds, listSeconds := 600, 0
	switch p.Provider {
	case "command":
		p.Command = r.texts("command")
		if len(p.Command) == 0 {
			r.refuse("command", `a program and its arguments, as in ["/etc/yuanrong/machines.sh"]`)
		}
	case "slurm":
		p.Slurm, startSeconds, listSeconds = r.slurm(p.DrainTimeout), 3600, 60
		if r.table["start_timeout_seconds"] == nil { // a new job would lose the place in the queue
			p.QueueTimeout = maxPoolSeconds * time.Second
		}
	case "kubernetes":
		p.PodTemplate = poolValue[string](r, "pod_template", "a text")
		if p.PodTemplate == "" {
			r.refuse("pod_template", "the name of a PodTemplate")
		}
	default:
		r.refuse("provider", "command, slurm or kubernetes")
	}
	p.StartTimeout = r.seconds("start_timeout_seconds", startSeconds, maxPoolSeconds)
	p.ListInterval = time.Duration(r.integer("list_seconds", listSeconds, 0, 300)) * time.Second
	slices.Sort(r.known)
	for _, key := range slices.Sorted(maps.Keys(r.table)) {
		if !slices.Contains(r.known, key) {
			r.parent.fail(yr.E("configuration", yr.ParamInvalid, "pools.%s.%s is unknown; a %s pool has the keys %s",
				r.name, key, p.Provider, strings.Join(r.known, ", ")))
		}
	}
	return p
}

func (r *poolReader) slurm(drain time.Duration) Slurm {
	s := Slurm{
		Options: r.texts("sbatch_options"), StartArgs: r.texts("start_args"),
		Setup: poolValue[string](r, "setup", "shell commands"), Binary: poolValue[string](r, "binary", "a path"),
		OmitMemory: poolValue[bool](r, "omit_memory", "true or false"),
		TimeLimit:  time.Duration(r.integer("time_limit_minutes", 0, 0, 366*24*60)) * time.Minute,
	}
	if least := drain + SlurmStopTime + slurmSignalSlack; s.TimeLimit > 0 && s.TimeLimit <= least {
		r.refuse("time_limit_minutes", "more than %v, or nodes would drain as soon as they start; see drain_seconds", least)
	}
	return s
}

func (r *poolReader) resources() yr.Resources {
	cpus, _ := amount(r.get("cpus"))
	if !(cpus >= 0.01 && cpus <= 1e6) {
		r.refuse("cpus", "the cores of each node, such as 4 or 0.5")
	}
	given := r.get("memory")
	if number, isNumber := given.(float64); isNumber { // a large one would be printed with an exponent
		given = strconv.FormatFloat(number, 'f', -1, 64)
	}
	memory, ok := yr.ParseMiB(fmt.Sprint(given))
	if !ok {
		r.refuse("memory", `the memory that each node offers, such as "8G" or a number of MiB`)
	}
	resources := yr.Resources{yr.CPU: yr.Amount(math.Round(cpus * 1000)), yr.Memory: yr.Amount(float64(memory))}
	if gpus := r.integer("gpus", 0, 0, maxPoolDevices); gpus > 0 {
		resources[yr.UnknownGPU] = yr.Amount(float64(gpus))
	}
	for name, value := range poolValue[map[string]any](r, "resources", "a table") {
		n, _ := amount(value)
		switch isDevice := strings.HasSuffix(name, "/count"); {
		case name == "", resources[name] != 0, !(n > 0 && n <= maxPoolAmount):
			r.refuse("resources", "positive amounts of custom resources, as in {ssd = 1}")
		case isDevice && (n > maxPoolDevices || n != math.Trunc(n)):
			r.refuse("resources", "a whole number of up to %d for %s", maxPoolDevices, name)
		case strings.HasPrefix(name, "GPU/") && resources[yr.UnknownGPU] > 0:
			r.refuse("gpus", "left out, because resources names the model")
		}
		resources[name] = yr.Amount(n)
	}
	return resources
}

func (r *poolReader) labels() map[string][]string {
	labels := map[string][]string{yr.PoolLabel: {r.name}}
	for name, value := range poolValue[map[string]any](r, "labels", "a table") {
		values, ok := textList(value)
		if !ok || slices.Contains([]string{yr.PoolLabel, "NODE_ID", "HOST_IP"}, name) {
			r.refuse("labels", `texts or lists of texts, as in {zone = "a"}, without yr.pool, NODE_ID and HOST_IP`)
		}
		labels[name] = values
	}
	return labels
}

func (r *poolReader) get(key string) any {
	r.known = append(r.known, key)
	return r.table[key]
}

func (r *poolReader) refuse(key, want string, args ...any) {
	given := ""
	if value, ok := r.table[key]; ok {
		given = fmt.Sprint(value)
	}
	r.parent.fail(wrong([]string{"pools", r.name, key}, given, want, args...))
}

// poolValue returns the zero value for a key that is absent.
func poolValue[T any](r *poolReader, key, want string) T {
	given := r.get(key)
	value, ok := given.(T)
	if given != nil && !ok {
		r.refuse(key, "%s", want)
	}
	return value
}

// integer requires the key if fallback is out of range.
func (r *poolReader) integer(key string, fallback, least, most int) int {
	n, ok := float64(fallback), true
	if given := r.get(key); given != nil {
		n, ok = amount(given)
	}
	if !ok || n != math.Trunc(n) || n < float64(least) || n > float64(most) {
		r.refuse(key, "a whole number from %d to %d", least, most)
	}
	return int(n)
}

func (r *poolReader) seconds(key string, fallback, most int) time.Duration {
	return time.Duration(r.integer(key, fallback, 1, most)) * time.Second
}

func (r *poolReader) texts(key string) []string {
	const want = "a list of texts"
	texts, ok := textList(poolValue[[]any](r, key, want))
	if !ok {
		r.refuse(key, want)
	}
	return texts
}

// textList reads a text, or a list of texts.
func textList(value any) (texts []string, ok bool) {
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	for _, item := range list {
		text, ok := item.(string)
		if !ok {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, true
}
