package cmd

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"yr/gateway/httpapi"
	"yr/pkg/session"
	"yr/pkg/supervise"
)

// dsHost is a machine's part in a test of the data system: a directory for all that
// its services write.
type dsHost struct {
	t   *testing.T
	dir string
	env []string // of dscli; nil: the test's
}

func newDSHost(t *testing.T) *dsHost {
	h := &dsHost{t: t, dir: t.TempDir()}
	t.Cleanup(h.kill)
	return h
}

// kill kills the services that run there.
func (h *dsHost) kill() {
	files, _ := filepath.Glob(filepath.Join(h.dir, "datasystem/*/*/session/session.json"))
	for _, path := range files {
		if f, err := session.Load(path); err == nil && f.Alive() {
			supervise.KillTree(f.ClusterInfo.Daemon.PID)
		}
	}
}

// run runs a command of dscli there.
func (h *dsHost) run(args ...string) result {
	h.t.Helper()
	c := command(args...)
	c.Args[0], c.Dir, c.Env = dscli, h.dir, h.env
	return finish(h.t, c)
}

// ok is run for what must succeed.
func (h *dsHost) ok(args ...string) string {
	h.t.Helper()
	r := h.run(args...)
	require.Equal(h.t, 0, r.status, "dscli %q: %s%s", args, r.out, r.err)
	return r.out
}

func (h *dsHost) path(name string) string { return filepath.Join(h.dir, "datasystem", name) }

// freeAddress is one on loopback that was free a moment ago.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

func TestWhatDscliRefuses(t *testing.T) {
	h := newDSHost(t)
	bad := filepath.Join(h.dir, "bad.json")
	require.NoError(t, os.WriteFile(bad, []byte(`{"worker_address": 7}`), 0o600))
	for _, row := range []struct {
		name   string
		args   []string
		status int
		says   string
	}{
		{"a mistyped command", []string{"sttart"}, 2, "did you mean start"},
		{"nothing to start", []string{"start"}, 2, "-f FILE, -C FILE, -w, -c or -a"},
		{"two things to start", []string{"start", "-f", "a", "-C", "b"}, 2, "-f FILE, -C FILE, -w, -c or -a"},
		{"an abbreviated option", []string{"start", "--time", "3", "-f", "a"}, 2, "unknown flag: --time"},
		{"no time to wait", []string{"start", "-t", "0", "-f", "a"}, 2, "--timeout 0"},
		{"an option after the arguments", []string{"start", "-w", "--worker_address", "127.0.0.1:1", "-t", "5"}, 1, "Start failed: read the arguments: No parameter name specified: -t"},
		{"no backend", []string{"start", "-w", "--worker_address", "127.0.0.1:1"}, 1, "Start failed: read the arguments: Missing required: one of"},
		{"a file of the system", []string{"start", "-f", "/etc/passwd"}, 1, "outside allowed directory"},
		{"a file that is not there", []string{"start", "-f", "absent.json"}, 1, "absent.json"},
		{"a file that is none", []string{"start", "-f", bad}, 1, "dscli generate_config"},
		{"a home of the system", []string{"start", "-d", "/proc", "-w", "--etcd_address", "127.0.0.1:1"}, 1, "outside allowed directory"},
		{"a command for numactl", []string{"start", "-N", "0;reboot", "-f", bad}, 1, "command-injection"},
		{"nothing to stop", []string{"stop"}, 2, "-w HOST:PORT"},
		{"a worker that does not run", []string{"stop", "-w", "127.0.0.1:1"}, 1, "No matching process found for worker_address=127.0.0.1:1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			r := h.run(row.args...)
			require.Equal(t, row.status, r.status, r.err)
			require.Contains(t, r.err, row.says)
		})
	}
}

func TestDscliAndYrDsAreOne(t *testing.T) {
	h := newDSHost(t)
	require.Equal(t, "dscli 1.2.3\n", h.ok("--version"))
	require.Equal(t, "dscli 1.2.3\n", run(t, "ds", "--version").out)
	require.Contains(t, h.ok(), "Usage:\n  dscli ")
	require.Contains(t, h.ok("help"), "Usage:\n  dscli ")
	require.Contains(t, run(t, "ds").out, "Usage:\n  yr ds ")
	require.Contains(t, h.ok("start", "--help"), "a worker from arguments")
	require.Equal(t, 2, run(t, "ds", "stop").status)
}

// A coordinator and workers that join it, as scripts see them.
func TestALifeOfTheDataSystem(t *testing.T) {
	h := newDSHost(t)
	coordinator, worker := freeAddress(t), freeAddress(t)
	both := []string{"start", "-a", "--coordinator_address", coordinator, "--worker_address", worker, "--shared_memory_size_mb", "64"}
	out := h.ok(both...)
	pid := pidIn(t, out, "[INFO] [  OK  ] Start worker service @ "+worker+" success, PID: ")
	require.Contains(t, out, "[INFO] Log directory configured at: "+h.path("logs")+"\n[INFO] Starting worker service with PID: "+strconv.Itoa(pid)+"\n")
	require.Contains(t, out, "[INFO] [  OK  ] Start coordinator service @ "+coordinator+" success, PID: ")

	cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	require.NoError(t, err)
	require.Contains(t, string(cmdline), "datasystem_worker\x00--worker_address="+worker+"\x00", "whoever looks for a worker finds it")
	healthy, err := os.ReadFile(h.path("probe/healthy"))
	require.NoError(t, err)
	require.Contains(t, string(healthy), "success")
	require.FileExists(t, h.path("probe/ready"))

	t.Run("it serves sessions, and functions run elsewhere", func(t *testing.T) {
		r := run(t, "list", "nodes", "-o", "json", "--log-dir-prefix", h.path("rocksdb/"+strings.ReplaceAll(worker, ":", "_")))
		require.Contains(t, r.out, worker, r.err)
		require.Contains(t, r.out, coordinator)
		answer := get[httpapi.Endpoint](t, worker, "/yr/v1/endpoint")
		require.FileExists(t, answer.Socket)
		require.True(t, strings.HasPrefix(answer.Socket, h.path("uds")+"/"), answer.Socket)
	})
	t.Run("it has all keys", func(t *testing.T) {
		eventually(t, "the keys have left the coordinator", func() bool {
			out := h.run("query", "cluster", "--coordinator_address", coordinator).out
			return strings.Contains(out, `"[0,4294967295]"`) && !strings.Contains(out, coordinator)
		})
		answer := decode[map[string]any](t, h.ok("query", "cluster", "--coordinator_address", coordinator, "--cluster_name", "c"))
		require.Equal(t, "c", answer["cluster_name"])
		require.Equal(t, []any{map[string]any{
			"worker_address": worker, "health": "HEALTHY", "state": "ACTIVE", "hash_ranges": []any{"[0,4294967295]"},
		}}, answer["nodes"])
		answer = decode[map[string]any](t, h.ok("query", "route", "--coordinator_address", worker, "--keys", "b", "a", "b"))
		require.Equal(t, []any{map[string]any{"worker_address": worker, "health": "HEALTHY", "keys": []any{"b", "a", "b"}}}, answer["routes"])
		r := h.run("query", "cluster")
		require.Equal(t, 1, r.status)
		require.Equal(t, "Invalid parameter", decode[map[string]string](t, r.out)["status"])
	})
	t.Run("its log level changes while it runs", func(t *testing.T) {
		require.Equal(t, "INFO", levelOf(t, worker))
		require.NoError(t, os.MkdirAll(h.path("config"), 0o700))
		require.NoError(t, os.WriteFile(h.path("config/datasystem.config"), []byte(`{"minloglevel": {"value": "1"}}`), 0o600))
		eventually(t, "the level is WARN", func() bool { return levelOf(t, worker) == "WARN" })
	})
	t.Run("a second start is refused", func(t *testing.T) {
		r := h.run("start", "-w", "--worker_address", worker, "--coordinator_address", coordinator)
		require.Equal(t, 1, r.status)
		require.Contains(t, r.err, "a worker runs @ "+worker+" already, PID: "+strconv.Itoa(pid))
	})
	t.Run("a worker says why it does not start", func(t *testing.T) {
		other := freeAddress(t)
		r := h.run("start", "-w", "--worker_address", other, "--coordinator_address", coordinator, "--shared_memory", "1")
		require.Equal(t, 1, r.status)
		require.Contains(t, r.err, "[ERROR] [  FAILED  ] Start worker service @ "+other+": datasystem_worker: unknown flag --shared_memory")
		r = h.run("start", "-t", "1", "-w", "--worker_address", other, "--coordinator_address", freeAddress(t))
		require.Equal(t, 1, r.status)
		require.Contains(t, r.err, "[  FAILED  ] Start worker service @ "+other)
	})

	require.Contains(t, h.ok("stop", "-w", worker, "--coordinator_address", coordinator), "[INFO] [  OK  ] Stop worker service @ "+worker+" normally, PID: "+strconv.Itoa(pid))
	for _, left := range []string{"probe/ready", "probe/healthy"} {
		require.NoFileExists(t, h.path(left))
	}
	require.Error(t, exec.Command("pgrep", "-f", worker).Run(), "no process is left")
}

// etcd runs Debian's etcd until the end of the test.
func etcd(t *testing.T) (address string, process *os.Process) {
	t.Helper()
	if _, err := exec.LookPath("etcd"); err != nil {
		t.Skip("etcd is not installed; scripts/setup.sh does it")
	}
	address = freeAddress(t)
	peers := "http://" + freeAddress(t)
	c := exec.Command("etcd", "--data-dir", t.TempDir(), "--listen-client-urls", "http://"+address, "--advertise-client-urls", "http://"+address,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	require.NoError(t, c.Start())
	t.Cleanup(func() {
		_ = c.Process.Kill()
		_ = c.Wait()
	})
	eventually(t, "etcd answers", func() bool {
		answer, err := http.Get("http://" + address + "/health")
		if err == nil {
			_ = answer.Body.Close()
		}
		return err == nil && answer.StatusCode == http.StatusOK
	})
	return address, c.Process
}

// Workers that meet in an etcd which is none of theirs.
func TestWorkersOnAnEtcd(t *testing.T) {
	registry, process := etcd(t)
	h, other := newDSHost(t), newDSHost(t)
	first, second, stranger := freeAddress(t), freeAddress(t), freeAddress(t)
	h.ok("start", "-w", "--worker_address", first, "--etcd_address", registry, "--shared_memory_size_mb", "64", "--enable_lossless_data_exit_mode", "true")
	other.ok("start", "-w", "--worker_address", stranger, "--etcd_address", registry, "--shared_memory_size_mb", "64", "--cluster_name", "other")
	workersOf := func(h *dsHost, cluster string) (addresses []string) {
		answer := decode[map[string]any](t, h.ok("query", "cluster", "--etcd_address", registry, "--cluster_name", cluster))
		for _, n := range answer["nodes"].([]any) {
			addresses = append(addresses, n.(map[string]any)["worker_address"].(string))
		}
		return addresses
	}
	require.Equal(t, []string{first}, workersOf(h, ""))
	require.Equal(t, []string{stranger}, workersOf(h, "other"), "clusters that share an etcd do not meet")

	t.Run("a value", func(t *testing.T) {
		h.ok("set", "greeting", "hello", "--address", first)
		require.Equal(t, "hello", h.ok("get", "greeting", "--address", first))
		require.Equal(t, 1, other.run("get", "greeting", "--address", stranger).status)
	})
	t.Run("it serves while the etcd is away", func(t *testing.T) {
		require.NoError(t, process.Signal(unix.SIGSTOP))
		defer func() { _ = process.Signal(unix.SIGCONT) }()
		away := time.Now()
		for time.Since(away) < 6*time.Second { // longer than any lease
			require.Equal(t, "hello", h.ok("get", "greeting", "--address", first))
			h.ok("set", "later", time.Since(away).String(), "--address", first)
		}
	})
	t.Run("another joins, and the first leaves its keys to it", func(t *testing.T) {
		h.ok("start", "-w", "--worker_address", second, "--etcd_address", registry, "--shared_memory_size_mb", "64",
			"--ready_check_path", "./second/ready", "--health_check_path", "./second/healthy")
		eventually(t, "both are known", func() bool { return len(workersOf(h, "")) == 2 })
		h.ok("stop", "-w", first)
		eventually(t, "the second one is alone", func() bool { return slices.Equal(workersOf(h, ""), []string{second}) })
		require.Equal(t, "hello", h.ok("get", "greeting", "--address", second))
	})
	t.Run("another secret is refused", func(t *testing.T) {
		r := h.run("start", "-w", "--worker_address", first, "--etcd_address", registry, "--system_secret_key", "mine")
		require.Equal(t, 1, r.status)
		require.Contains(t, r.err, "another system_secret_key")
	})
	h.ok("stop", "-w", second)
	other.ok("stop", "-w", stranger)
}

func TestTheFirstWorkerAfterARebootIsReadyWithinTheTimeoutOfDscli(t *testing.T) {
	t.Parallel()
	registry, _ := etcd(t)
	first, second := newDSHost(t), newDSHost(t)
	start := func(h *dsHost, address string) {
		h.ok("start", "-t", "28", "-w", "--worker_address", address, "--etcd_address", registry, "--shared_memory_size_mb", "64")
	}
	address := freeAddress(t)
	start(first, address)
	start(second, freeAddress(t))
	second.kill()
	first.kill()

	kv, err := clientv3.New(clientv3.Config{Endpoints: []string{registry}})
	require.NoError(t, err)
	defer func() { _ = kv.Close() }()
	all, err := kv.Get(t.Context(), "", clientv3.WithPrefix())
	require.NoError(t, err)
	checkpoint := slices.IndexFunc(all.Kvs, func(e *mvccpb.KeyValue) bool { return strings.HasSuffix(string(e.Key), "/time") })
	require.GreaterOrEqual(t, checkpoint, 0)
	ofEarlierBoot := strings.Replace(string(all.Kvs[checkpoint].Value), `"boot":"`, `"boot":"earlier-`, 1)
	_, err = kv.Put(t.Context(), string(all.Kvs[checkpoint].Key), ofEarlierBoot)
	require.NoError(t, err)

	began := time.Now()
	start(first, address)
	require.Greater(t, time.Since(began), 14*time.Second, "the leader waits for the second worker")
}

func TestAWorkerThatFailsTakesItsCoordinatorAlong(t *testing.T) {
	h := newDSHost(t)
	coordinator := freeAddress(t)
	r := h.run("start", "-a", "--coordinator_address", coordinator, "--worker_address", freeAddress(t), "--enable_urma", "true")
	require.Equal(t, 1, r.status)
	require.Contains(t, r.err, "--enable_urma=true: this build has no URMA")
	require.Contains(t, h.run("stop", "--coordinator_address", coordinator).err, "No matching process found")
}

func pidIn(t *testing.T, out, before string) int {
	t.Helper()
	_, rest, found := strings.Cut(out, before)
	require.True(t, found, "%q is not in:\n%s", before, out)
	number, _, _ := strings.Cut(rest, "\n")
	pid, err := strconv.Atoi(number)
	require.NoError(t, err)
	return pid
}

func levelOf(t *testing.T, address string) string {
	t.Helper()
	return get[map[string]string](t, address, "/yr/v1/debug/loglevel")["level"]
}
