package ds

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/cli"
	"yr/master"
	"yr/pkg/config"
	"yr/pkg/yr"
)

// errorMark begins a line by which a service says why it ends; dscli start shows it.
const errorMark = "error: "

// warningMark begins a line of cli.Output.Warnf, which dscli start shows too.
const warningMark = "warning: "

// openToken is what the nodes of a cluster without a secret prove to each other:
// that they speak the same protocol. Whoever reaches their ports may join, as with
// openYuanrong.
const openToken = "datasystem"

// Serve is the life of a service: it reads the flags, is the parent of the node
// that they describe, and returns the exit status once that has ended.
func (s *Service) Serve(args []string, version string, out *cli.Output) int {
	begun := time.Now()
	o, err := s.parseFlags(args)
	switch {
	case errors.Is(err, errHelp):
		s.help(out)
		return 0
	case errors.Is(err, errVersion):
		out.Printf("%s %s\n", s.Name, version)
		return 0
	case err == nil:
		o.takeSecrets()
		var status int
		if status, err = o.serve(version, begun, out); err == nil {
			return status
		}
	}
	out.Messagef("%s%v", errorMark, err)
	return 1
}

func (o *Order) serve(version string, begun time.Time, out *cli.Output) (int, error) {
	// A secret has arrived: no shell sees it from here on.
	if err := errors.Join(o.check(secrets...), o.refuse()); err != nil {
		return 0, err
	}
	c, err := o.config(out)
	if err != nil {
		return 0, err
	}
	if s, err := c.DataService(); err == nil { // now, since dscli start reads on only until the service is ready
		for _, w := range s.Warnings {
			out.Warnf("%s", w)
		}
	}
	address := o.Get(o.Service.Address)
	return cli.Serve(context.Background(), cli.ServeOptions{
		StartOptions: cli.StartOptions{
			Prefix: o.home(), Config: c, DataService: true, FixPorts: true, Version: version, Begun: begun,
		},
		Grace: handover(o.number("shared_memory_size_mb", defaultMemoryMB), o.number("data_migrate_rate_limit_mb", defaultRateMB)),
		Ready: func() {
			cli.LogParent("the %s @ %s is ready after %v", o.Service.Kind, address, time.Since(begun).Round(time.Millisecond))
		},
	}, out)
}

func (o *Order) number(name string, otherwise float64) float64 {
	if n, err := strconv.ParseFloat(o.Get(name), 64); err == nil && n > 0 {
		return n
	}
	return otherwise
}

// home is the directory of the node's own state: workers that share the configured
// one are told apart by their addresses.
func (o *Order) home() string {
	return filepath.Join(o.Get("rocksdb_store_dir"), o.place())
}

func (o *Order) place() string {
	return strings.NewReplacer(":", "_", "[", "", "]", "").Replace(o.Get(o.Service.Address))
}

// refused are switches for what yr does not have: to ignore them would promise
// security, or speed, that is not there.
var refused = map[string]struct{ only, why string }{
	"enable_urma":          {"false", "this build has no URMA; leave it out to use TCP"},
	"enable_rdma":          {"false", "this build has no RDMA; leave it out to use TCP"},
	"enable_pipeline_h2d":  {"false", "this build has no such transport"},
	"enable_p2p_transfer":  {"false", "this build has no such transport"},
	"enable_curve_zmq":     {"false", "there is no ZeroMQ to encrypt"},
	"iam_kit":              {"none", "there is no identity service to ask"},
	"etcd_passphrase_path": {"", "private keys are read unencrypted; protect the file by its mode"},
}

func (o *Order) refuse() error {
	for _, k := range o.Values {
		if r, ok := refused[k.Name]; ok && k.Value != r.only && k.Value != "" {
			return yr.E("start", yr.ParamInvalid, "--%s=%s: %s", k.Name, k.Value, r.why)
		}
	}
	return nil
}

// pathKeys are the settings that are files or directories of this machine.
var pathKeys = []string{
	"log_dir", "unix_domain_socket_dir", "rocksdb_store_dir", "health_check_path", "ready_check_path", "liveness_check_path",
	"monitor_config_file", "spill_directory", "shared_disk_directory",
	"sfs_path", "distributed_disk_path", "coordinator_raft_data_dir", "etcd_ca", "etcd_cert", "etcd_key",
}

// config is what the flags mean to a node: [ds_worker.args] by their own names, and
// values.* for what every node has.
func (o *Order) config(out *cli.Output) (*config.Config, error) {
	tree := map[string]any{}
	if o.Service == Coordinator {
		// A coordinator is a node that keeps the membership and next to no data.
		o.set("worker_address", o.Get("coordinator_address"))
		o.set("start_metastore_service", "true")
		o.set("shared_memory_size_mb", cmp.Or(o.Get("shared_memory_size_mb"), "64"))
		config.Put(tree, []string{"values", "data_dir"}, o.Get("coordinator_raft_data_dir"))
		config.Put(tree, []string{"function_agent", "env", "INIT_LABELS"}, `{"`+master.LabelNoKeys+`": "true"}`)
		if others := o.Get("coordinator_raft_initial_peers"); others != "" {
			if err := config.PutMasters(tree, others); err != nil {
				return nil, err
			}
		}
	}
	for _, name := range pathKeys {
		if path := o.Get(name); path != "" {
			path, err := filepath.Abs(path)
			if err != nil {
				return nil, err
			}
			o.set(name, path)
		}
	}
	o.set("unix_domain_socket_dir", filepath.Join(o.Get("unix_domain_socket_dir"), o.place()))
	for _, k := range o.Values {
		config.Put(tree, []string{"ds_worker", "args", k.Name}, k.Value)
	}
	host, _, err := net.SplitHostPort(o.Get(o.Service.Address))
	if err == nil && net.ParseIP(host) != nil {
		config.Put(tree, []string{"values", "host_ip"}, host)
	}
	if timeout, err := time.ParseDuration(os.Getenv(timeoutVariable)); err == nil {
		config.Put(tree, []string{"values", "start_timeout_seconds"}, timeout.Seconds())
	}
	config.Put(tree, []string{"values", "deploy_path"}, filepath.Join(o.home(), "session"))
	for _, name := range []string{"allowed_users", "allowed_groups"} {
		config.Put(tree, []string{"values", name}, o.Get(name))
	}
	token := cmp.Or(o.Get("system_secret_key"), os.Getenv("YR_TOKEN"))
	if token == "" && o.Get("etcd_address") == "" {
		token = openToken
		config.Put(tree, []string{"values", "insecure"}, true)
		if at := net.ParseIP(host); !at.IsLoopback() {
			out.Warnf("whoever reaches %s may join this cluster and use it; --system_secret_key, the same for all, keeps others out", o.Get(o.Service.Address))
		}
	}
	config.Put(tree, []string{"values", "token"}, token)
	return config.Load(config.Sources{Host: config.Detect(), File: os.DevNull, Getenv: func(string) string { return "" }, Flags: tree})
}

var (
	errHelp    = errors.New("help")
	errVersion = errors.New("version")
)

// moreFlags are those that the template leaves out, with what tells their type.
var moreFlags = []Setting{
	{"master_address", ""}, {"bind_address", ""}, {"other_cluster_names", ""}, {"authorization_enable", "false"}, {"inject_actions", ""},
	{"liveness_check_path", ""}, {"liveness_probe_timeout_s", "150"}, {"enable_leaving_intercept", "false"},
	{"brpc_enable_builtin_services", "false"}, {"get_cluster_topology", ""}, {"set_cluster_topology", ""}, {"sdk_data_placement_policy", ""},
}

// parseFlags reads flags as gflags does: one dash or two, --name=value or --name
// value, and a switch also as --name and --noname.
func (s *Service) parseFlags(args []string) (*Order, error) {
	o := s.complete(nil)
	known := append(slices.Clone(o.Values), moreFlags...)
	usual := func(name string) (string, bool) {
		at := slices.IndexFunc(known, func(k Setting) bool { return k.Name == name })
		if at < 0 {
			return "", false
		}
		return known[at].Value, true
	}
	for i := 0; i < len(args); i++ {
		name, value, given := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(args[i], "-"), "-"), "=")
		like, ok := usual(name)
		off, negated := strings.CutPrefix(name, "no")
		switch {
		case !strings.HasPrefix(args[i], "-"):
			return nil, yr.E(s.Name, yr.ParamInvalid, "%q is no flag; flags are --name=value", shown(args[:i+1]))
		case name == "help" || name == "h":
			return nil, errHelp
		case name == "version":
			return nil, errVersion
		case !ok && negated && !given:
			if like, ok = usual(off); !ok || !isSwitch(like) {
				return nil, s.unknown(name)
			}
			name, value = off, "false"
		case !ok:
			return nil, s.unknown(name)
		case !given && isSwitch(like):
			value = "true"
		case !given && i+1 >= len(args):
			return nil, yr.E(s.Name, yr.ParamInvalid, "--%s needs a value: --%s=VALUE", name, name)
		case !given:
			i++
			value = args[i] //nolint:gosec // the case before has looked
		}
		if err := sameType(name, value, like); err != nil {
			return nil, err
		}
		o.set(name, value)
	}
	return o, nil
}

func (s *Service) unknown(name string) error {
	return yr.E(s.Name, yr.ParamInvalid, "unknown flag --%s%s; `%s --help` lists the flags", name, didYouMean(name, s), s.Name)
}

func isSwitch(like string) bool { return like == "true" || like == "false" }

// sameType checks a value against the default: a switch stays one, a number too.
func sameType(name, value, like string) error {
	_, number := strconv.ParseFloat(like, 64)
	switch {
	case value == "":
	case isSwitch(like):
		if _, err := strconv.ParseBool(value); err != nil {
			return yr.E("read the flags", yr.ParamInvalid, "--%s=%s is neither true nor false", name, value)
		}
	case number == nil:
		if _, err := strconv.ParseFloat(value, 64); err != nil {
			return yr.E("read the flags", yr.ParamInvalid, "--%s=%s is no number", name, value)
		}
	}
	return nil
}

func (s *Service) help(out *cli.Output) {
	out.Printf("%s --%s=HOST:PORT [--name=value]...\n\nFlags and their defaults; `dscli generate_config` explains them:\n\n", s.Name, s.Address)
	for _, k := range s.Keys() {
		out.Printf("  --%s=%s\n", k.Name, k.Value)
	}
}
