package config

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"yr/pkg/edition"
	"yr/pkg/yr"
)

// Settings is the typed view of a configuration: what the daemon uses.
type Settings struct {
	NodeID        yr.Node
	NodeIDChosen  bool   // by configuration, not by default
	HostIP        string // other machines reach this node here; may be a DNS name
	HostIPChosen  bool   // by configuration, not found out
	LocalIP       string // processes on this machine do
	DataDir       string
	DiskReserve   int64  // bytes that stay free on its disk; 0: the default
	Token         string // empty: the one in DataDir
	TokenIsNew    bool   // this start has made Token
	Insecure      bool   // no token over TCP
	TokenAlways   bool   // services and jobs ask this machine's own user for it too
	LogLevel      string // debug, info, warn, error
	Log           Log
	WorkerLogs    WorkerLogs
	Limits        Limits
	Containers    Containers
	Protection    Protection
	Resources     yr.Resources        // CPU, Memory and custom resources
	Labels        map[string][]string // INIT_LABELS, NODE_ID and HOST_IP
	StoreCapacity uint64              // bytes of shared memory for objects; 0: the store's choice
	WatchMemory   bool                // a worker over its reservation is ended when memory runs short
	Registries    Registries
	Rebalance     Rebalance
	Spill         Spill             // objects on disk
	SecondLevel   SecondLevel       // values of keys beyond memory
	WorkerEnv     map[string]string // for every worker, besides what the daemon has
	Services      Services          // functions that are known from the start
	Packages      Packages          // environments that workers ask for with runtime_env
	Actors        Actors
	Dashboard     Dashboard
	Tracing       Tracing
	Tenants       Tenants
	Ports         Ports
	Fsync         bool // etcd waits for the disk
	Registry      Registry
	TablePrefix   string // before every key in etcd

	Edition    edition.Edition // values.edition; a cluster that exists keeps its own
	Overridden []edition.Rule  // the rules about which a setting decides, and not the edition

	Join        []string // masters' host:port, of the cluster that this node joins
	Masters     []Master // of a master that is one of several; nil: the only one
	MasterIndex int      // which of them this node is

	TLS     TLS // between nodes, and for HTTP over TCP
	EtcdTLS TLS // between the masters' etcd members; not enabled: made from the token

	AppPorts             PortRange // for web applications
	TrustedProxies       []netip.Prefix
	FrontendTLS, MetaTLS HTTPS // the public port speaks as the frontend does

	TLSFromToken bool // the certificates of TLS are made from the token
	ACME         ACME

	Grace    time.Duration   // for shutdown hooks
	Handover time.Duration   // for giving keys to other nodes at a stop; 0: they are not given
	Timeouts yr.NodeTimeouts // of this node, and on the leader also of the nodes that set none

	SecondHolder bool // large values of keys that are written here are stored on a second node too

	Pools []Pool // by name; only masters use them

	Groups Groups // what this node's own configuration says about the settings that the cluster stores

	Backups      Backups
	CodeStore    Bucket        // for functions whose storageType is s3
	StartTimeout time.Duration // for each step of a start that needs the masters

	MaxPriority int  // of functions and instances; 0: priorities mean nothing
	Preemption  bool // work may be ended for what is more important, if it allows that

	AllowedUsers, AllowedGroups []string // names or numbers of those who may use the Unix sockets too

	AccessKeys []yr.AccessKey // of which a client of the data system must show one; none: it need not

	Data *Data // of a service of the data system; nil: a node for functions

	Warnings []string // of settings that do not give the protection or durability that they promise

	GPUCount int    // GPUs to offer; 0 offers those that are found
	GPUs     bool   // look for NVIDIA cards
	NPUs     string // npu_collection_mode: all, count, hbm, sfmd, topo, off
}

// Log bounds the log files.
type Log struct {
	MaxSizeMB, MaxFiles, MaxDays int
	MaxSessions                  int // ended ones whose directories are kept; 0: all
	Compress                     bool
	Stderr                       bool
}

// Port is a TCP port and whether somebody chose it.
type Port struct {
	Number int
	Chosen bool // by configuration, not by default
}

// Ports are the ports of openYuanrong's components. The daemon listens on Master, Bus,
// DSWorker, Frontend and Meta; the others are named in session.json and the master info line.
type Ports struct {
	Master   Port // function_master: views of the cluster over HTTP
	Bus      Port // function_proxy's gRPC port: what an SDK is told to dial
	Proxy    Port
	DSMaster Port
	DSWorker Port
	Agent    Port
	Etcd     Port
	EtcdPeer Port
	Frontend Port // function services and jobs
	Meta     Port // meta_service: the registry of functions
	Public   Port // calls only; not Chosen: there is none
}

// DefaultGrace is the time for a worker's shutdown hook when
// kill_process_timeout_seconds is 0.
const DefaultGrace = 30 * time.Second

// maxHandoverSeconds is within the longest drain that the leader accepts.
const maxHandoverSeconds = 3600

const maxStartSeconds = 86400

// Settings checks the configuration and returns its typed view.
func (c *Config) Settings() (Settings, error) {
	r := reader{c: c}
	s := Settings{
		NodeID:       yr.Node(r.text("values", "node_id")),
		NodeIDChosen: c.SetByUser("values", "node_id"),
		HostIP:       r.text("values", "host_ip"),
		HostIPChosen: c.SetByUser("values", "host_ip"),
		LocalIP:      r.text("values", "local_ip"),
		DataDir:      r.text("values", "data_dir"),
		Token:        r.text("values", "token"),
		Insecure:     r.truth("values", "insecure"),
		TokenAlways:  r.truth("values", "frontend", "enable_function_token_auth"),
		Actors:       r.actors(),
		LogLevel:     r.level("values", "log_level"),
		TablePrefix:  r.text("values", "etcd", "table_prefix"),
		Fsync:        !r.truth("etcd", "args", "unsafe-no-fsync"),
		Grace:        r.duration(time.Second, "function_agent", "args", "kill_process_timeout_seconds"),
		GPUCount:     r.gpuCount(),
		GPUs:         r.truth("function_agent", "args", "gpu_collection_enable"),
		NPUs:         strings.ToLower(r.text("function_agent", "args", "npu_collection_mode")),
		Log: Log{
			MaxSizeMB:   int(r.number("values", "fs", "log", "rolling_max_size")),
			MaxFiles:    int(r.number("values", "fs", "log", "rolling_max_files")),
			MaxDays:     int(r.number("values", "fs", "log", "rolling_retention_days")),
			MaxSessions: int(r.atLeast(0, "values", "fs", "log", "max_sessions")),
			Compress:    r.truth("values", "fs", "log", "compress_enable"),
			Stderr:      r.truth("values", "fs", "log", "also_log_to_stderr"),
		},
		Ports: Ports{
			Master:   r.port("values", "function_master", "global_scheduler_port"),
			Bus:      r.port("values", "function_proxy", "grpc_listen_port"),
			Proxy:    r.port("values", "function_proxy", "port"),
			DSMaster: r.port("values", "ds_master", "port"),
			DSWorker: r.port("values", "ds_worker", "port"),
			Agent:    r.port("values", "function_agent", "port"),
			Frontend: r.port("values", "frontend", "port"),
			Meta:     r.port("values", "meta_service", "port"),
			Public:   r.publicPort(),
			Etcd:     Port{Number: defaultEtcdPort},
			EtcdPeer: Port{Number: defaultPeerPort},
		},
	}
	if s.Grace == 0 {
		s.Grace = DefaultGrace
	}
	if !isHost(s.HostIP) {
		r.fail(wrong([]string{"values", "host_ip"}, s.HostIP, "an IP address, or a DNS name with its domain"))
	}
	if net.ParseIP(s.LocalIP) == nil {
		r.fail(wrong([]string{"values", "local_ip"}, s.LocalIP, "an IP address"))
	}
	s.Resources = r.resources()
	leastShared := 1.0
	if c.get("values", "memory_num") == nil && !c.SetByUser("values", "shared_memory_num") {
		leastShared = 0 // The machine's memory is unknown, as for a client on macOS.
	}
	if shared := r.atLeast(leastShared, "values", "shared_memory_num"); c.SetByUser("values", "shared_memory_num") {
		s.StoreCapacity = uint64(shared * (1 << 20))
	}
	s.Edition, s.Overridden = r.edition()
	s.Timeouts = r.nodeTimeouts()
	s.Handover = time.Duration(min(r.atLeast(0, "values", "stop_handover_seconds"), maxHandoverSeconds) * float64(time.Second))
	s.StartTimeout = time.Duration(min(r.atLeast(1, "values", "start_timeout_seconds"), maxStartSeconds) * float64(time.Second))
	s.Backups, s.CodeStore = r.backups(), r.bucket("values", "code")
	s.Pools = r.pools()
	s.WorkerLogs = r.workerLogs()
	s.DiskReserve = int64(min(r.atLeast(0, "values", "disk_reserve_mb"), 1<<30)) << 20
	s.SecondHolder = r.truth("ds_worker", "args", "second_holder")
	s.WatchMemory = r.truth("values", "watch_memory")
	s.WorkerEnv = r.workerEnv()
	s.Services = r.services()
	s.Limits, s.Containers = r.limits(), r.containers()
	s.Protection = r.protection()
	s.Packages = r.packages()
	s.Registry = r.registry()
	s.AllowedUsers, s.AllowedGroups = r.texts("values", "allowed_users"), r.texts("values", "allowed_groups")
	s.AccessKeys = r.accessKeys()
	s.Spill = r.spill()
	s.Registries, s.Rebalance = r.registries(), r.rebalance()
	s.SecondLevel = r.secondLevel()
	s.TLS = r.tls(r.truth("values", "fs", "tls", "enable"), "values", "fs", "tls")
	s.TLSFromToken = r.truth("values", "fs", "tls", "from_token") && !s.TLS.Enabled
	s.ACME = r.acme(&s.Ports.Public)
	s.EtcdTLS = r.tls(strings.EqualFold(r.text("values", "etcd", "auth_type"), "TLS"), "values", "etcd", "auth")
	s.Labels = r.labels()
	s.Label()
	s.TrustedProxies, s.AppPorts = r.trustedProxies(), r.appPorts()
	s.FrontendTLS, s.MetaTLS = r.https("frontend", s.TLS), r.https("meta_service", s.TLS)
	s.Dashboard, s.Tracing, s.Tenants = r.dashboard(s.TLS), r.tracing(), r.tenants()
	r.priorities(&s)
	s.Groups = r.ownGroups(&s)
	r.warnOfKeys("", c.chosen)
	r.warnOfTLS(&s)
	r.warnOfAccess(&s)
	r.warnOfStorage(&s)
	r.warnOfSharedCredentials(&s)
	s.Warnings = r.warnings
	return s, r.err
}

func (r *reader) priorities(s *Settings) {
	s.MaxPriority = int(r.atLeast(0, "function_master", "args", "max_priority"))
	s.Preemption = r.truth("function_master", "args", "enable_preemption")
}

// HasGuests reports whether other users than the daemon's are admitted.
func (s *Settings) HasGuests() bool { return len(s.AllowedUsers)+len(s.AllowedGroups) > 0 }

// Label sets the labels that every node has; it is called again when NodeID or
// HostIP change.
func (s *Settings) Label() {
	s.Labels["NODE_ID"] = []string{string(s.NodeID)}
	s.Labels["HOST_IP"] = []string{s.HostIP}
}

// reader keeps the first error, so that reading many keys reads like a list.
type reader struct {
	c        *Config
	err      error
	warnings []string

	quotaFile string // its contents, once they are read
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *reader) text(key ...string) string { return r.c.text(key...) }

func (r *reader) number(key ...string) float64 {
	n, err := r.c.number(key...)
	if err != nil {
		r.fail(err)
	}
	return n
}

func (r *reader) atLeast(least float64, key ...string) float64 {
	n := r.number(key...)
	if n < least && r.err == nil {
		r.fail(wrong(key, r.text(key...), "%v or more", least))
	}
	return n
}

func (r *reader) truth(key ...string) bool {
	b, err := r.c.truth(key...)
	if err != nil {
		r.fail(err)
	}
	return b
}

func (r *reader) duration(unit time.Duration, key ...string) time.Duration {
	return time.Duration(r.number(key...) * float64(unit))
}

func (r *reader) port(key ...string) Port {
	n := r.number(key...)
	if n < 0 || n > 65535 || n != float64(int(n)) {
		r.fail(wrong(key, r.text(key...), "a port, 1 to 65535 (0: any free one)"))
	}
	return Port{Number: int(n), Chosen: r.c.SetByUser(key...)}
}

// logLevels maps what people write to the words of the logger.
var logLevels = map[string]string{
	"": "info", "debug": "debug", "info": "info", "warn": "warn", "warning": "warn", "error": "error", "err": "error",
}

func (r *reader) level(key ...string) string {
	level, ok := logLevels[strings.ToLower(r.text(key...))]
	if !ok {
		r.fail(wrong(key, r.text(key...), "DEBUG, INFO, WARN or ERROR"))
	}
	return level
}

// resources reads cpu_num, memory_num and custom_resources. A cpu_num of 1
// millicore is how a master is told to run no user work.
func (r *reader) resources() yr.Resources {
	cpu := r.atLeast(0, "values", "cpu_num")
	if cpu <= 1 {
		cpu = 0
	}
	res := yr.Resources{
		yr.CPU:    yr.Amount(cpu),
		yr.Memory: yr.Amount(r.atLeast(0, "values", "memory_num")),
	}
	key := []string{"function_agent", "args", "custom_resources"}
	const want = `JSON with a number for each name, as in -s 'function_agent.args.custom_resources="{\"ssd\":1}"'`
	custom := r.c.table(key...) // an inline table is the same thing written in TOML
	if custom == nil {
		if text := r.text(key...); text != "" && json.Unmarshal([]byte(text), &custom) != nil {
			r.fail(wrong(key, text, want))
		}
	}
	for name, v := range custom {
		n, ok := amount(v)
		if !ok || n < 0 || name == "" || name == yr.CPU || name == yr.Memory {
			r.fail(wrong(append(key, name), fmt.Sprint(v), want))
			continue
		}
		res[name] = yr.Amount(n)
	}
	return res
}

func amount(v any) (float64, bool) {
	switch n := v.(type) {
	case float64:
		return n, true
	case int64:
		return float64(n), true
	}
	return 0, false
}

// workerEnv reads function_agent.env. LD_LIBRARY_PATH and LD_PRELOAD extend what
// the daemon has, the others replace it.
func (r *reader) workerEnv() map[string]string {
	env := map[string]string{}
	for name, value := range r.c.table("function_agent", "env") {
		if text := fmt.Sprint(value); text != "" {
			env[name] = text
		}
	}
	return env
}

// labels reads INIT_LABELS, a JSON object of values or lists of values.
func (r *reader) labels() map[string][]string {
	labels := map[string][]string{}
	key := []string{"function_agent", "env", "INIT_LABELS"}
	text := r.text(key...)
	if text == "" {
		return labels
	}
	given := map[string]any{}
	if err := json.Unmarshal([]byte(text), &given); err != nil {
		r.fail(wrong(key, text, `JSON, as in -s 'function_agent.env.INIT_LABELS="{\"zone\":\"a\"}"'`))
		return labels
	}
	for name, v := range given {
		if list, ok := v.([]any); ok {
			for _, item := range list {
				labels[name] = append(labels[name], fmt.Sprint(item))
			}
			continue
		}
		labels[name] = []string{fmt.Sprint(v)}
	}
	return labels
}
