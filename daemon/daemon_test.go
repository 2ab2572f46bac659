package daemon

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"yr/agent"
	"yr/gateway"
	"yr/pkg/config"
	"yr/pkg/session"
	"yr/pkg/supervise"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/sdk/go/records"
	sdk "yr/sdk/go/yr"
	"yr/test/harness"
)

// plan describes a small master on loopback.
func plan(t testing.TB, set ...string) *session.Plan {
	t.Helper()
	prefix := t.TempDir()
	empty := filepath.Join(prefix, "empty.toml")
	require.NoError(t, os.WriteFile(empty, nil, 0o600))
	c, err := config.Load(config.Sources{
		Host: config.Host{Name: "n", PID: 1, IP: "127.0.0.1", CPUs: 2, MemoryMB: 600}, File: empty,
		Set: append([]string{
			"values.shared_memory_num=64", `values.token="secret"`, `values.data_dir="` + filepath.Join(prefix, "data") + `"`,
			"values.function_master.global_scheduler_port=0", "values.function_proxy.grpc_listen_port=0",
			"values.ds_worker.port=0", "values.frontend.port=0", "values.meta_service.port=0", "values.dashboard.port=0",
		}, set...),
		Getenv: func(string) string { return "" },
	})
	require.NoError(t, err)
	s, err := c.Settings()
	require.NoError(t, err)
	dir, err := session.Create(prefix, "", time.Now())
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(s.DataDir, 0o700))
	require.NoError(t, c.Save(dir.Config()))
	return &session.Plan{Dir: dir, Master: true, Version: "1.2.3", Begun: time.Now(), Settings: s}
}

func open(t testing.TB, p *session.Plan) *Daemon {
	t.Helper()
	child, err := supervise.Inherit()
	require.NoError(t, err)
	d := New(Options{Plan: p, Host: Host{Parent: child}})
	t.Cleanup(func() {
		_ = d.shut()
		_ = child.Close()
	})
	require.NoError(t, d.Open(context.Background()))
	return d
}

func TestOpenAndShutLeakNothing(t *testing.T) {
	// What is made once in a process and kept (etcd's metrics, the resolver) is made by the first round.
	once := func() {
		p := plan(t)
		d := open(t, p)
		f, err := session.Load(p.Dir.File())
		require.NoError(t, err)
		require.Equal(t, yr.Node("n-1"), f.Node)
		require.NoError(t, d.shut())
		require.NoFileExists(t, p.Dir.File())
		require.NoFileExists(t, p.Dir.Socket())
	}
	once()
	before, fds := goleak.IgnoreCurrent(), descriptors(t)
	once()
	goleak.VerifyNone(t, before, goleak.IgnoreTopFunction("gopkg.in/natefinch/lumberjack%2ev2.(*Logger).millRun")) // never ends, by design
	require.Equal(t, fds, descriptors(t), "file descriptors")
}

func TestTCPWantsTheToken(t *testing.T) {
	p := plan(t)
	open(t, p)
	get := func(path, token string) int {
		req, err := http.NewRequest(http.MethodGet, "http://"+address("127.0.0.1", p.Settings.Ports.Bus)+path, nil)
		require.NoError(t, err)
		if token != "" {
			req.Header.Set("Authorization", "Bearer "+token)
		}
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		res, err := client.Do(req)
		require.NoError(t, err)
		_ = res.Body.Close()
		return res.StatusCode
	}
	require.Equal(t, http.StatusOK, get("/yr/v1/endpoint", ""), "how an SDK finds the socket")
	require.Equal(t, http.StatusOK, get("/global-scheduler/healthy", ""))
	require.Equal(t, http.StatusUnauthorized, get("/yr/v1/nodes", ""))
	require.Equal(t, http.StatusUnauthorized, get("/yr/v1/nodes", "wrong"))
	require.Equal(t, http.StatusOK, get("/yr/v1/nodes", "secret"))
	require.NotContains(t, publicConfig(p.Dir.Config()).(map[string]any)["values"], "token")
}

func TestOpenFails(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = busy.Close() }()
	for _, row := range []struct {
		name string
		set  func(*session.Plan)
		says string
	}{
		{"a port in use", func(p *session.Plan) {
			p.Settings.Ports.Bus = config.Port{Number: busy.Addr().(*net.TCPAddr).Port, Chosen: true}
		}, "is in use by another program"},
		{"an address of another machine", func(p *session.Plan) { p.Settings.HostIP = "192.0.2.200" }, "values.host_ip"},
		{"a data directory that is a file", func(p *session.Plan) {
			p.Settings.DataDir = filepath.Join(p.Dir.Path, "file")
			require.NoError(t, os.WriteFile(p.Settings.DataDir, nil, 0o600))
		}, "file"},
	} {
		t.Run(row.name, func(t *testing.T) {
			p := plan(t)
			row.set(p)
			child, err := supervise.Inherit()
			require.NoError(t, err)
			d := New(Options{Plan: p, Host: Host{Parent: child}})
			err = d.Open(context.Background())
			require.ErrorContains(t, err, row.says)
			require.NoError(t, d.shut())
			require.NoError(t, child.Close())
			require.NoFileExists(t, p.Dir.File())
			require.NoFileExists(t, filepath.Join(p.Dir.Prefix, session.MasterInfo))
		})
	}
}

func TestWorkerEnv(t *testing.T) {
	ports := config.Ports{Bus: config.Port{Number: 1}, DSWorker: config.Port{Number: 2}}
	s := &config.Settings{NodeID: "n", HostIP: "10.0.0.1", LocalIP: "127.0.0.1", Ports: ports, WorkerEnv: map[string]string{"LD_LIBRARY_PATH": "/b", "A": "new"}}
	require.Equal(t, []string{
		"PATH=/bin", "A=new", "DATASYSTEM_ADDR=127.0.0.1:2", "HOST_IP=10.0.0.1", "LD_LIBRARY_PATH=/a:/b", "NODE_ID=n",
		"POSIX_LISTEN_ADDR=127.0.0.1:1",
	},
		workerEnv([]string{"PATH=/bin", "A=old", "LD_LIBRARY_PATH=/a"}, s))
}

func descriptors(t *testing.T) int {
	t.Helper()
	names, err := os.ReadDir("/proc/self/fd")
	require.NoError(t, err)
	return len(names)
}

func TestDataClientsFindTheNodeAtLocalhost(t *testing.T) {
	p := plan(t, `values.host_ip="127.0.0.2"`)
	open(t, p)
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		address := net.JoinHostPort(host, strconv.Itoa(p.Settings.Ports.DSWorker.Number))
		answer, err := http.Get("http://" + address + "/yr/v1/endpoint") //nolint:noctx // a test
		require.NoError(t, err, address)
		require.Equal(t, http.StatusOK, answer.StatusCode, address)
		require.NoError(t, answer.Body.Close())
	}
}

func TestFrontDoorsCallFunctions(t *testing.T) {
	t.Setenv("YR_PYTHON", harness.Python(t))
	d := open(t, plan(t))
	clients := gateway.NewClients(d.agent)
	client, err := clients.ForTenant(t.Context(), "")
	require.NoError(t, err)
	again, err := clients.ForTenant(t.Context(), yr.DefaultTenant)
	require.NoError(t, err)
	require.Same(t, client, again)
	other, err := clients.ForTenant(t.Context(), "shop")
	require.NoError(t, err)
	require.NoError(t, other.Data().Set(t.Context(), "whose", []byte("shop's")))
	_, err = client.Data().Get(t.Context(), "whose")
	require.ErrorIs(t, err, datasystem.ErrNotFound)

	var all errgroup.Group
	factorial := client.Function("math", "factorial")
	for range 2000 {
		all.Go(func() error {
			got, err := sdk.Get[int](t.Context(), factorial.Call(t.Context(), 5))
			if err == nil && got != 120 {
				err = fmt.Errorf("the factorial of 5 is %d", got)
			}
			return err
		})
	}
	require.NoError(t, all.Wait())
	size, err := sdk.Get[int](t.Context(), client.Function("builtins", "len").Call(t.Context(), make([]byte, 1<<20)))
	require.NoError(t, err)
	require.Equal(t, 1<<20, size)
	sum := 0
	for n, err := range sdk.Each[int](t.Context(), client.Function("builtins", "range").Items(t.Context(), 1000)) {
		require.NoError(t, err)
		sum += n
	}
	require.Equal(t, 499500, sum)
	_, err = client.Records().Put(t.Context(), "task", []byte("begun"), records.At(0))
	require.NoError(t, err)
	_, err = other.Records().Get(t.Context(), "task")
	require.ErrorIs(t, err, records.ErrNotFound)
	require.NoError(t, clients.Close(t.Context()))
	_, err = clients.ForTenant(t.Context(), "")
	require.ErrorIs(t, err, yr.Finalized)
}

// A call of a front door and its answer, one after the other and many at once.
func BenchmarkFrontDoorCall(b *testing.B) {
	b.Setenv("YR_PYTHON", harness.Python(b))
	d := open(b, plan(b))
	client, err := sdk.Open(b.Context(), sdk.Options{Node: d.agent})
	require.NoError(b, err)
	defer func() { _ = client.Close() }()
	sqrt := client.Function("math", "sqrt")
	require.NoError(b, sqrt.Call(b.Context(), 4).Wait(b.Context()))
	b.Run("alone", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if err := sqrt.Call(b.Context(), 4).Wait(b.Context()); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("together", func(b *testing.B) {
		b.ReportAllocs()
		b.SetParallelism(500)
		b.RunParallel(func(pb *testing.PB) {
			for pb.Next() {
				if err := sqrt.Call(context.Background(), 4).Wait(context.Background()); err != nil {
					b.Error(err)
				}
			}
		})
	})
}

func TestADaemonThatStopsStillTellsItsAgent(t *testing.T) {
	d, told := New(Options{Plan: &session.Plan{}}), 0
	close(d.agentOpen)
	close(d.done)
	for range 100 {
		d.whenReady(func(*agent.Agent) { told++ })
	}
	require.Equal(t, 100, told)
}
