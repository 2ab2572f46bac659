package test

import (
	"context"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

func killMarked(t *testing.T, pid string) {
	n, err := strconv.Atoi(pid)
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(n, syscall.SIGKILL))
}

func markedEnds(t *testing.T, pid string) {
	t.Helper()
	harness.Eventually(t, "the end of "+pid, func() (bool, string) {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		return err != nil || strings.Contains(string(stat), ") Z "), string(stat)
	})
}

func TestServicesUnderFaults(t *testing.T) {
	part := withFrontend(t)
	part("a handler that fails keeps its instance", func(_ *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("fails", nil)
		pid := f.Run("fails", "os.getpid()").OK()
		f.Run("fails", "sys.exit(3)").Fails(500, 4002, "Fail to run user call handler. err: user code sys.exit().")
		f.Run("fails", `exec("raise ValueError(chr(0xd800))")`).Fails(500, 4002, `\ud800`)
		f.Run("fails", "{1, 2}").Fails(500, 4007, "set")
		f.Run("fails", `float("nan")`).Fails(500, 4007, "JSON")
		f.Run("fails", `(a := [], a.append(a))`).Fails(500, 4007, "JSON")
		f.Run("fails", `"x" * (7 << 20)`).Fails(500, 4004, "6291456")
		large := strings.Repeat(" ", 6<<20+1)
		f.Ask(harness.Invocation("fails"), large).Fails(500, 4140, "6291456")
		f.Ask(harness.Invocation("fails"), io.MultiReader(strings.NewReader(large))).Fails(500, 4140, "6291456")
		f.Run("fails", "os.getpid()").Is(pid)
	})
	part("a killed worker's request runs again only if that is safe", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("once", object{"maxInstance": 1, "concurrentNum": 1})
		running := f.Begin("once", `hold("once")`)
		pid := f.Marks("once", 1)[0]
		queued := f.Begin("once", "1")
		f.Until("once", queuedAre(1))
		killMarked(t, pid)
		(<-running).Fails(500, 1007, "may have run")
		(<-queued).Is("1")
		require.Len(t, f.Marks("once", 1), 1)

		f.Register("safe", object{"idempotent": true})
		running = f.Begin("safe", `hold("safe")`)
		killMarked(t, f.Marks("safe", 1)[0])
		f.Marks("safe", 2)
		f.Free("safe")
		(<-running).OK()
		f.Run("safe", `mark("always") or os._exit(1)`).Fails(500, 1007, "5 times")
		require.Len(t, f.Marks("always", 6), 6)
	})
	part("a handler that never returns loses its process", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("stuck", object{"timeout": 2, "maxInstance": 1, "extendedTimeout": object{"pre_stop": 1}})
		f.Run("stuck", `mark("stuck") or __import__("ctypes").PyDLL(None).sleep(600)`).Fails(500, 4010, "2 s")
		f.Run("stuck", "1").Is("1")
		markedEnds(t, f.Marks("stuck", 1)[0])
	})
	part("a client that goes leaves the queue, but not its slot", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("gone", object{"maxInstance": 1, "concurrentNum": 1})
		ctx, leave := context.WithCancel(t.Context())
		for range 2 {
			go f.Open(ctx, harness.Invocation("gone"), object{"run": `hold("gone")`})
		}
		f.Until("gone", func(v yr.ServiceView) bool { return v.Running == 1 && v.Queued == 1 })
		leave()
		f.Until("gone", func(v yr.ServiceView) bool { return v.Running == 1 && v.Queued == 0 })
		f.Free("gone")
		f.Run("gone", "1").Is("1")
		require.Len(t, f.Marks("gone", 1), 1)
	})
	part("initializers", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("init", object{"extendedHandler": object{"initializer": "handlers.bad_init"}})
		for range 10 {
			f.Run("init", "1").Fails(500, 4201, "ValueError: no database (")
		}
		require.Less(t, len(f.Marks("bad_init", 1)), 4)
		f.Free("bad_init")
		harness.Eventually(t, "another attempt", func() (bool, string) { a := f.Run("init", "1"); return a.Status == 200, a.Body })
		f.Register("slow", object{"extendedHandler": object{"initializer": "handlers.slow_init"}, "extendedTimeout": object{"initializer": 1}})
		f.Run("slow", "1").Fails(500, 4211, "1s")
	})
}

// It is not parallel: its 2000 clients have to send their headers within the gateway's 5 s.
func TestServicesBoundTheirQueues(t *testing.T) {
	f := harness.Start(t).Frontend()
	f.Register("narrow", object{"maxInstance": 1, "concurrentNum": 1})
	f.Register("other", nil)
	running := f.Begin("narrow", `hold("narrow")`)
	f.Marks("narrow", 1)
	const clients, queue = 2000, 1000
	answers := make(chan harness.Answer, clients)
	for range clients {
		go func() { answers <- f.Run("narrow", `mark("narrow")`) }()
	}
	for range clients - queue {
		(<-answers).Fails(429, 200429, "maxInstance is 1")
	}
	f.Run("other", "1").Is("1")
	f.Free("narrow")
	(<-running).OK()
	for range queue {
		(<-answers).OK()
	}
	require.Len(t, f.Marks("narrow", 1+queue), 1+queue)
}

func TestServicesScaleAndLeaveNothing(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	f := c.Frontend()
	f.Register("fresh", object{"instanceMetadata": object{"scalePolicy": "oneshot"}})
	require.NotEqual(t, f.Run("fresh", "os.getpid()").OK(), f.Run("fresh", "os.getpid()").OK())
	before := c.Settled()

	f.Register("elastic", object{
		"maxInstance": 3, "concurrentNum": 2, "idleTime": 1, "extendedHandler": object{"initializer": "handlers.init", "pre_stop": "handlers.pre_stop"},
	})
	var all []<-chan harness.Answer
	for range 8 {
		all = append(all, f.Begin("elastic", `hold("burst")`))
	}
	f.Until("elastic", func(v yr.ServiceView) bool { return v.Instances == 3 && v.Running == 6 && v.Queued == 2 })
	f.Free("burst")
	for _, a := range all {
		(<-a).OK()
	}
	require.ElementsMatch(t, f.Marks("init", 3), f.Marks("pre_stop", 3))
	f.Client.CloseIdleConnections()
	c.MustReturnTo(before)

	// In a full cluster idle instances make room.
	for _, name := range []string{"a", "b", "c"} {
		f.Register(name, object{"cpu": 2000})
		f.Run(name, "1").Is("1")
	}
	f.Until("a", instancesAre(0))

	// And so does a function that is busy in several.
	f.Register("hot", object{"cpu": 2000, "concurrentNum": 1})
	f.Ask("DELETE "+functionsAt+"/0@demo@c", nil).OK()
	var stop atomic.Bool
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop.Store(true)
	for range 6 {
		callers.Go(func() {
			for !stop.Load() {
				assert.Equal(t, `""`, f.Run("hot", "time.sleep(0.05)").Body)
			}
		})
	}
	f.Until("hot", func(v yr.ServiceView) bool { return v.Instances == 2 })
	f.Run("a", "1").Is("1")
}

func TestServicesGoOnAfterACrashOfTheDaemon(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	f := c.Frontend()
	f.Register("crash", object{"cpu": 4000})
	id := f.Run("crash", `hold("crash")`, "X-Invoke-Type: async").Field("requestId")
	pid, daemon := f.Marks("crash", 1)[0], c.Child()
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	c.Restarted(daemon)
	f.Run("crash", "1").Is("1")
	markedEnds(t, pid)
	require.Contains(t, f.Result(id).Field("error"), "may have run")
}
