package config

import (
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"yr/pkg/yr"
)

// Data is what a node needs to know besides when it is a service of the data
// system: a worker or a coordinator, which serve keys and streams and run nobody's
// functions.
type Data struct {
	Head       bool          // it keeps the membership itself, for those who join it
	Secret     string        // that the workers of the cluster share; "": a random one
	Etcd       Etcd          // that keeps it; without endpoints: Head, or Settings.Join
	HostID     string        // that clients know this machine by; may be ""
	Timeout    time.Duration // after which clients are not shown a worker that ended without a word
	LogDir     string
	SocketDir  string
	HealthFile string // exists while the service is up
	ReadyFile  string // exists while it accepts clients
	LiveFile   string // touched again and again
	Watched    string // JSON of what may be changed while it runs
	// Handover is how long it may take, when asked to end, to hand its data to others;
	// 0: it just ends.
	Handover time.Duration
}

// Etcd is one that belongs to somebody else.
type Etcd struct {
	Endpoints          []string // host:port
	Username, Password string
	TLS                TLS
	ServerName         string // that its certificate must have; "": the endpoint's
}

// DataService returns the settings of a service of the data system. It is told what
// to be in [ds_worker.args], by the names of openYuanrong's own worker, with every
// path absolute.
func (c *Config) DataService() (Settings, error) {
	r := reader{c: c}
	arg := func(name string) string { return r.text("ds_worker", "args", name) }
	is := func(name string) bool { return r.truth("ds_worker", "args", name) }
	service := *c
	service.dscli = true
	read := service.Settings
	if is("start_metastore_service") {
		read = service.Master // perhaps one of several
	}
	s, err := read()
	if err != nil {
		return s, err
	}
	d := &Data{
		Head:      is("start_metastore_service"),
		Secret:    arg("system_secret_key"),
		LogDir:    arg("log_dir"),
		SocketDir: arg("unix_domain_socket_dir"), HealthFile: arg("health_check_path"), ReadyFile: arg("ready_check_path"),
		LiveFile: arg("liveness_check_path"), Watched: arg("monitor_config_file"),
	}
	if is("enable_lossless_data_exit_mode") {
		d.Handover = Handover(r.number("ds_worker", "args", "shared_memory_size_mb"), r.number("ds_worker", "args", "data_migrate_rate_limit_mb"))
	}
	if name := arg("host_id_env_name"); name != "" {
		d.HostID = os.Getenv(name)
	}
	s.Data = d
	s.Resources = yr.Resources{yr.CPU: 0, yr.Memory: 0}
	s.StoreCapacity = uint64(r.atLeast(1, "ds_worker", "args", "shared_memory_size_mb")) << 20
	s.GPUs, s.NPUs = false, "off"
	s.Handover = 0 // a service has Data.Handover
	s.LogLevel = ServiceLevel(int(r.number("ds_worker", "args", "minloglevel")), int(r.number("ds_worker", "args", "v")))
	s.Log = Log{
		MaxSizeMB: int(r.atLeast(1, "ds_worker", "args", "max_log_size")), MaxFiles: int(r.atLeast(1, "ds_worker", "args", "max_log_file_num")),
		MaxDays: int(r.atLeast(0, "ds_worker", "args", "log_retention_day")), Compress: is("log_compress"),
	}

	ip, port := r.serviceAddress("worker_address")
	s.HostIP, s.LocalIP, s.HostIPChosen = ip, ip, true
	s.Ports.Bus = Port{Number: port, Chosen: true}
	s.Ports.DSWorker = s.Ports.Bus
	if !s.NodeIDChosen {
		s.NodeID, s.NodeIDChosen = yr.Node(ip+"_"+strconv.Itoa(port)), true
	}
	s.Label()
	if d.HostID != "" {
		s.Labels["HOST_ID"] = []string{d.HostID}
	}
	if name := arg("cluster_name"); name != "" {
		s.TablePrefix = "/" + name
	}
	r.membership(&s)
	return s, r.err
}

// Handover is how long a worker may take to hand over all of its memory.
func Handover(memoryMB, rateMB float64) time.Duration {
	return 2*time.Minute + time.Duration(memoryMB/max(rateMB, 1)*float64(time.Second))
}

// ServiceLevel is the log level that minloglevel and v of a worker stand for.
func ServiceLevel(minloglevel, v int) string {
	switch {
	case v > 0:
		return "debug"
	case minloglevel <= 0:
		return "info"
	case minloglevel == 1:
		return "warn"
	}
	return "error"
}

// membership reads who keeps the membership.
func (r *reader) membership(s *Settings) {
	arg := func(name string) string { return r.text("ds_worker", "args", name) }
	if etcd := arg("etcd_address"); etcd != "" {
		s.Data.Timeout = time.Duration(r.atLeast(1, "ds_worker", "args", "node_timeout_s")) * time.Second
		e := &s.Data.Etcd
		e.Endpoints = strings.Split(etcd, ",")
		e.Username, e.Password, e.ServerName = arg("etcd_username"), arg("etcd_password"), arg("etcd_target_name_override")
		if r.truth("ds_worker", "args", "enable_etcd_auth") {
			e.TLS = TLS{Enabled: true, CAFile: arg("etcd_ca"), CertFile: arg("etcd_cert"), KeyFile: arg("etcd_key")}
		}
		return
	}
	key := "coordinator_address"
	if arg(key) == "" {
		key = "metastore_address"
	}
	if s.Data.Head {
		_, port := r.serviceAddress(key)
		s.Ports.Master = Port{Number: port, Chosen: true}
		return
	}
	for _, text := range strings.Split(arg(key), ",") {
		address, err := ParseMaster(strings.TrimSpace(text))
		if err != nil {
			r.fail(wrong([]string{"--" + key}, text, "HOST:PORT of a coordinator, as in --%s 10.0.0.1:31511", key))
			return
		}
		s.Join = append(s.Join, address)
	}
}

// serviceAddress reads an address of this machine, HOST:PORT.
func (r *reader) serviceAddress(name string) (ip string, port int) {
	text := r.text("ds_worker", "args", name)
	host, number, err := net.SplitHostPort(text)
	port, perr := strconv.Atoi(number)
	if err != nil || perr != nil || port < 1 || port > 65535 {
		r.fail(wrong([]string{"--" + name}, text, "HOST:PORT of this machine, as in --%s 10.0.0.7:31501", name))
		return "", 0
	}
	at, err := net.ResolveIPAddr("ip", host)
	if err != nil || at.IP.IsUnspecified() {
		r.fail(wrong([]string{"--" + name}, text, "an address at which others reach this machine (%v)", err))
		return "", 0
	}
	return at.IP.String(), port
}
