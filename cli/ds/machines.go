package ds

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// Machines are the ones of a cluster_config.json: where workers run, and how to
// get there.
type Machines struct {
	SSH struct {
		Key  string `json:"ssh_private_key"`
		User string `json:"ssh_user_name"`
	} `json:"ssh_auth"`
	WorkerConfig string   `json:"worker_config_path"` // relative to the file
	Nodes        []string `json:"worker_nodes"`
	Port         int      `json:"worker_port"`
	Head         string   `json:"metastore_head_node"` // one of Nodes, which keeps the membership; "": none does
}

// ReadMachines reads the file.
func ReadMachines(path string) (*Machines, error) {
	const op = "read the cluster"
	path, err := CheckPath(path)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, yr.Wrap(op, yr.ParamInvalid, err)
	}
	m := &Machines{Port: 31501}
	if err := json.Unmarshal(text, m); err != nil {
		return nil, yr.E(op, yr.ParamInvalid, "%s: %v; `dscli generate_config` writes one to start from", path, err)
	}
	if len(m.Nodes) == 0 {
		return nil, yr.E(op, yr.ParamInvalid, "%s names no worker_nodes", path)
	}
	for _, text := range append([]string{m.SSH.User, m.SSH.Key, m.Head}, m.Nodes...) {
		if err := CheckValue(text); err != nil {
			return nil, err
		}
		if strings.HasPrefix(text, "-") {
			return nil, yr.E(op, yr.ParamInvalid, "%s: %q would be an option of ssh", path, text)
		}
	}
	if m.SSH.Key != "" {
		if m.SSH.Key, err = CheckPath(m.SSH.Key); err != nil {
			return nil, err
		}
	}
	if !filepath.IsAbs(m.WorkerConfig) {
		m.WorkerConfig = filepath.Join(filepath.Dir(path), m.WorkerConfig)
	}
	return m, nil
}

// address is where the worker of a node answers.
func (m *Machines) address(node string) string { return net.JoinHostPort(node, strconv.Itoa(m.Port)) }

// each does something on every node at once. What went wrong on some is said for
// each of them, and the others are done nevertheless.
func (m *Machines) each(nodes []string, log Log, do func(node string) error) error {
	var all sync.WaitGroup
	var failed atomic.Int32
	for _, node := range nodes {
		all.Go(func() {
			if err := do(node); err != nil {
				failed.Add(1)
				log.Errorf("node %s: %v", node, err)
			}
		})
	}
	all.Wait()
	if n := failed.Load(); n > 0 {
		return yr.E("work on the nodes", yr.Internal, "%d of %d nodes failed", n, len(nodes))
	}
	return nil
}

// Up says how workers are started on all machines.
type Up struct {
	Home    string        // directory there; "": the one that this command runs in
	Timeout time.Duration // for each worker
	Head    string        // instead of the file's
	Options []string      // more options of dscli start
}

// Up starts the workers, that of the head first: the others find each other there.
func (m *Machines) Up(ctx context.Context, up Up, log Log) error {
	given, err := ReadConfig(m.WorkerConfig)
	if err != nil {
		return err
	}
	home := up.Home
	if home == "" {
		if home, err = os.Getwd(); err != nil {
			return err
		}
	}
	if err := CheckValue(home); err != nil {
		return err
	}
	head, rest := up.Head, m.Nodes
	if head == "" {
		head = m.Head
	}
	start := func(node string) error {
		o := &Order{Service: Worker, Values: append([]Setting(nil), given...)}
		o.set("worker_address", m.address(node))
		if node == head {
			o.set("start_metastore_service", "true")
		}
		if err := m.startOn(ctx, node, home, o, up, log); err != nil {
			return err
		}
		log.Infof("Start worker service @ %s success.", m.address(node))
		return nil
	}
	if head != "" {
		if err := m.each([]string{head}, log, start); err != nil {
			return err
		}
		rest = nil
		for _, node := range m.Nodes {
			if node != head {
				rest = append(rest, node)
			}
		}
	}
	return m.each(rest, log, start)
}

// startOn puts the worker's configuration on a node and starts it from there. The
// file is named after the node: home directories are often shared.
func (m *Machines) startOn(ctx context.Context, node, home string, o *Order, up Up, log Log) error {
	text, err := o.file()
	if err != nil {
		return err
	}
	local, err := os.CreateTemp("", "worker_config-") // for this user alone: it may hold secrets
	if err != nil {
		return err
	}
	defer os.Remove(local.Name())
	if _, err := local.Write(text); err != nil {
		return errors.Join(err, local.Close())
	}
	if err := local.Close(); err != nil {
		return err
	}
	remote := filepath.Join(home, fmt.Sprintf(".worker_config_%s.json", strings.ReplaceAll(node, ":", "_")))
	if _, err := m.ssh(ctx, node, "mkdir -p "+quote(home)); err != nil {
		return err
	}
	if err := m.scp(ctx, local.Name(), m.remote(node, remote)); err != nil {
		return err
	}
	command := append([]string{"dscli", "start", "-t", strconv.Itoa(int(up.Timeout.Seconds())), "-d", home}, up.Options...)
	said, err := m.login(ctx, node, "cd "+quote(home)+" && "+words(append(command, "-f", remote))+" 2>&1 >/dev/null")
	if err != nil && said != "" {
		return yr.E("ssh", yr.Communication, "%s", strings.TrimSpace(said))
	}
	for _, w := range marked(strings.NewReader(said), "[WARNING] ") {
		log.Warnf("%s: %s", node, w)
	}
	return err
}

// file is the order as a configuration file.
func (o *Order) file() ([]byte, error) {
	type entry struct {
		Value string `json:"value"`
	}
	entries := map[string]entry{}
	for _, k := range o.Values {
		entries[k.Name] = entry{k.Value}
	}
	return json.MarshalIndent(entries, "", "  ")
}

// Down stops the workers of all machines.
func (m *Machines) Down(ctx context.Context, log Log) error {
	return m.each(m.Nodes, log, func(node string) error {
		if _, err := m.login(ctx, node, words([]string{"dscli", "stop", "-w", m.address(node)})); err != nil {
			return err
		}
		log.Infof("Stop worker service @ %s success.", m.address(node))
		return nil
	})
}

// RunScript copies a script to all machines, into the home directory, and runs it there.
func (m *Machines) RunScript(ctx context.Context, script string, log Log) error {
	script, err := CheckPath(script)
	if err != nil {
		return err
	}
	name := filepath.Base(script)
	if err := CheckValue(name); err != nil {
		return err
	}
	return m.each(m.Nodes, log, func(node string) error {
		if err := m.scp(ctx, script, m.remote(node, name)); err != nil {
			return err
		}
		said, err := m.login(ctx, node, "chmod u+x ./"+quote(name)+" && ./"+quote(name))
		if said = strings.TrimSpace(said); said != "" {
			log.Infof("node %s:\n%s", node, said)
		}
		if err == nil {
			log.Infof("Run %s @ %s success.", name, node)
		}
		return err
	})
}

// CollectLogs fetches the directory from of all machines into to, a directory for each.
func (m *Machines) CollectLogs(ctx context.Context, from, to string, log Log) error {
	if to == "" {
		to = "log_" + time.Now().UTC().Format("20060102_150405")
	}
	to, err := CheckPath(to)
	if err != nil {
		return err
	}
	if err := CheckValue(from); err != nil {
		return err
	}
	return m.each(m.Nodes, log, func(node string) error {
		dir := filepath.Join(to, strings.ReplaceAll(node, ":", "_"))
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		if err := m.scp(ctx, "-r", m.remote(node, from), dir); err != nil {
			return err
		}
		log.Infof("Logs of %s are in %s", node, dir)
		return nil
	})
}
