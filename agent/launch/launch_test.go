package launch

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/agent/launch/memory"
	"yr/pkg/yr"
	"yr/test/harness/fault"
)

func TestExitStatusIsExact(t *testing.T) {
	f := newFixture(t)
	for work, want := range map[string]Exit{
		"pass":                                   {Code: 0, Text: "exit code 0"},
		"import sys; sys.exit(3)":                {Code: 3, Text: "exit code 3"},
		"import os; os._exit(4)":                 {Code: 4, Text: "exit code 4"},
		"raise ValueError('no')":                 {Code: 1, Text: "exit code 1"},
		"import os; os.kill(os.getpid(), 9)":     {Code: -1, Signal: unix.SIGKILL, Text: "killed by SIGKILL"},
		"import os; os.kill(os.getpid(), 15)":    {Code: -1, Signal: unix.SIGTERM, Text: "killed by SIGTERM"},
		"import ctypes; ctypes.string_at(0)":     {Code: -1, Signal: unix.SIGSEGV, Text: "killed by SIGSEGV"},
		"import os; os.abort()":                  {Code: -1, Signal: unix.SIGABRT, Text: "killed by SIGABRT"},
		"import os, time; os.setpgid(0, 0) or 1": {Code: 1, Text: "exit code 1"}, // a session leader cannot
	} {
		t.Run(work, func(t *testing.T) {
			id := f.start(work)
			want.Worker, want.PID = id, f.pid(id)
			want.Detail = yr.ProcessExited
			if want.Signal != 0 {
				want.Detail = yr.ProcessKilled
			}
			require.Equal(t, want, f.exit(id))
		})
	}
}

func TestWorkerFindsItselfAsSpecified(t *testing.T) {
	f := newFixture(t)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "user_module.py"), []byte("answer = 42\n"), 0o600))
	id := f.start(`
import json, os, sys, user_module
print("warning", file=sys.stderr)
print(json.dumps({
    "worker": worker, "token": token, "socket": socket, "cwd": os.getcwd(), "argv": sys.argv,
    "path0": sys.path[0], "answer": user_module.answer, "sid": os.getsid(0), "pid": os.getpid(),
    "env": {k: os.environ.get(k) for k in ("INSTANCE_ID", "YR_RUNTIME_ID", "YR_JOB_ID", "NODE_ID", "OMP_NUM_THREADS", "MKL_NUM_THREADS")},
    "fds": sorted(os.readlink("/proc/self/fd/%d" % n) for n in range(16) if os.path.exists("/proc/self/fd/%d" % n)),
    "threads": len(os.listdir("/proc/self/task")), "oom": int(open("/proc/self/oom_score_adj").read()),
}))
`, func(s *Spec) {
		s.Dir, s.CodePaths = dir, []string{dir}
		s.Env["NODE_ID"] = "node-1"
	})
	pid := f.pid(id)
	require.Equal(t, "exit code 0", f.exit(id).Text, f.output(id, ".err"))
	var saw struct {
		Worker, Token, Socket, Cwd, Path0 string
		Argv, Fds                         []string
		Env                               map[string]*string
		Answer, Sid, Pid, Threads         int
		Oom                               int
	}
	require.NoError(t, json.Unmarshal([]byte(f.output(id, ".out")), &saw))
	require.Equal(t, id.String(), saw.Worker)
	require.Equal(t, "secret", saw.Token)
	require.Equal(t, f.l.opt.Socket, saw.Socket)
	require.Equal(t, dir, saw.Cwd)
	require.Equal(t, dir, saw.Path0)
	require.Equal(t, []string{"yr-worker", id.String()}, saw.Argv)
	require.Equal(t, 42, saw.Answer)
	require.Equal(t, pid, saw.Pid)
	require.Equal(t, pid, saw.Sid, "a session of its own")
	require.Equal(t, id.String(), *saw.Env["INSTANCE_ID"])
	require.Equal(t, id.String(), *saw.Env["YR_RUNTIME_ID"])
	require.Equal(t, "job-00000001", *saw.Env["YR_JOB_ID"])
	require.Equal(t, "node-1", *saw.Env["NODE_ID"])
	require.Equal(t, "1", *saw.Env["OMP_NUM_THREADS"], "it has reserved no core")
	require.Nil(t, saw.Env["MKL_NUM_THREADS"], "what the template sets for its imports does not show")
	require.Equal(t, 1, saw.Threads)
	require.Equal(t, 1000, saw.Oom)
	log := filepath.Join(f.l.opt.LogDir, "runtime-"+id.String())
	require.Equal(t, []string{"/dev/null", log + ".err", log + ".out"}, saw.Fds, "no other descriptors")
	require.Equal(t, "warning\n", f.output(id, ".err"))
}

func TestWorkersShareNoRandomStream(t *testing.T) {
	f := newFixture(t)
	const draw = `
import random, time
print(random.random())
try:
    import numpy
    print(numpy.random.random(), numpy.random.default_rng().random())
except ImportError:
    pass
`
	seen := map[string]bool{}
	for range 8 {
		id := f.start(draw)
		require.Equal(t, "exit code 0", f.exit(id).Text)
		for _, number := range strings.Fields(f.output(id, ".out")) {
			require.False(t, seen[number], "%s was drawn twice", number)
			seen[number] = true
		}
	}
}

func TestExecTimeVariablesMakeAnotherTemplate(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.Env = append(os.Environ(), "BASE=/base", "LD_LIBRARY_PATH=/was") })
	templates := func() int {
		f.l.mu.Lock()
		defer f.l.mu.Unlock()
		return len(f.l.templates)
	}
	printed := func(name string, env map[string]string) string {
		return f.says(f.start("import os; print(os.environ.get('"+name+"'), flush=True)", func(s *Spec) {
			for k, v := range env {
				s.Env[k] = v
			}
		}))
	}
	require.Equal(t, "x", printed("ORDINARY", map[string]string{"ORDINARY": "x"}))
	require.Equal(t, 1, templates())
	require.Equal(t, "2", printed("OMP_NUM_THREADS", map[string]string{"OMP_NUM_THREADS": "2"}))
	require.Equal(t, 2, templates())
	require.Equal(t, "/base/lib:/code:/was",
		printed("LD_LIBRARY_PATH", map[string]string{"LD_LIBRARY_PATH": "${BASE}/lib:${CODE}:${LD_LIBRARY_PATH}", "CODE": "/code"}))
	require.Equal(t, 3, templates())
	require.Equal(t, "y", printed("ORDINARY", map[string]string{"ORDINARY": "y"}))
	require.Equal(t, 3, templates())
	id := f.start("import time; print(time.strftime('%Z'), flush=True)", func(s *Spec) { s.Env["TZ"] = "XYZ-3" })
	require.Equal(t, "XYZ", f.says(id))
}

func TestKillEndsTheWholeGroup(t *testing.T) {
	f := newFixture(t)
	id := f.start(`
import os, subprocess, sys, time
child = subprocess.Popen([sys.executable, "-c", "import subprocess, sys, time; p = subprocess.Popen(['sleep', '600']); print(p.pid, flush=True); time.sleep(600)"])
time.sleep(600)
`)
	grandchild, err := strconv.Atoi(f.says(id))
	require.NoError(t, err)
	require.True(t, alive(grandchild))
	f.l.Kill(id)
	require.Equal(t, "killed by SIGKILL", f.exit(id).Text)
	eventually(t, "end of the grandchild", func() bool { return !alive(grandchild) })
	eventually(t, "reaping of the orphans", func() bool { return len(slices.DeleteFunc(children(t), isSpare)) == 1 }) // the template
}

func TestWhatAWorkerLeavesBehindEndsWithIt(t *testing.T) {
	f := newFixture(t)
	id := f.start(`
import os, subprocess
print(subprocess.Popen(["sleep", "600"]).pid, flush=True)
os._exit(0)
`)
	child, err := strconv.Atoi(f.says(id))
	require.NoError(t, err)
	require.Equal(t, "exit code 0", f.exit(id).Text)
	eventually(t, "end of the child", func() bool { _, err := readStat(child); return err != nil })
}

func TestCloseEndsWhatHasLeftTheGroup(t *testing.T) {
	f := newFixture(t)
	id := f.start(`
import os, subprocess
print(subprocess.Popen(["setsid", "sleep", "600"]).pid, flush=True)
os._exit(0)
`)
	child, err := strconv.Atoi(f.says(id))
	require.NoError(t, err)
	f.exit(id)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, f.l.Close(ctx))
	require.False(t, alive(child))
}

func TestKillBeforeTheStart(t *testing.T) {
	f := newFixture(t)
	id := f.start("import time; time.sleep(600)")
	f.l.Kill(id)
	var refused error
	f.await("an answer", func() bool {
		refused = f.refused[id]
		return refused != nil || f.exits[id].Text != ""
	})
	if refused != nil {
		require.Equal(t, yr.ScheduleCancelled, yr.CodeOf(refused))
	}
}

func TestTemplateKilledWhileIdleIsReplaced(t *testing.T) {
	f := newFixture(t)
	f.exit(f.start("pass"))
	old := leaders(t)
	require.Len(t, old, 1)
	require.NoError(t, unix.Kill(old[0], unix.SIGKILL))
	require.Equal(t, "exit code 0", f.exit(f.start("pass")).Text)
	eventually(t, "another template", func() bool { now := leaders(t); return len(now) == 1 && now[0] != old[0] })
}

func TestHungTemplateFailsItsOrdersAndIsReplaced(t *testing.T) {
	f := newFixture(t, func(o *Options) { o.ForkTimeout = 200 * time.Millisecond })
	f.exit(f.start("pass"))
	hung := leaders(t)
	require.Len(t, hung, 1)
	require.NoError(t, fault.Pause(hung[0]))
	err := f.refusal(f.start("pass"))
	require.Equal(t, yr.WorkerLost, yr.CodeOf(err))
	require.ErrorContains(t, err, "did not answer within 200ms")
	eventually(t, "end of the hung template", func() bool { return !alive(hung[0]) })
	eventually(t, "a worker of the next template", func() bool {
		id := f.start("pass")
		f.await("an answer", func() bool { return f.refused[id] != nil || f.exits[id].Text != "" })
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.refused[id] == nil
	})
}

func TestInterpretersThatCannotRunWorkers(t *testing.T) {
	dir := t.TempDir()
	script := func(name, body string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\n"+body), 0o700)) //nolint:gosec // it must be executable
		return path
	}
	cases := map[string]struct {
		interpreter string
		want        []string
	}{
		"missing":         {"/no/such/python", []string{"/no/such/python", "no such file", "YR_PYTHON"}},
		"not on PATH":     {"no-such-python", []string{"no-such-python", "not found", "YR_PYTHON"}},
		"not executable":  {dir, []string{dir, "permission denied"}},
		"no cloudpickle":  {script("bare", `echo "ModuleNotFoundError: No module named 'cloudpickle'" >&2; exit 1`), []string{"bare -m pip install cloudpickle"}},
		"too old":         {script("old", `echo "Python 3.6 is too old, workers need 3.9 or newer" >&2; exit 1`), []string{"exit code 1", "Python 3.6 is too old"}},
		"speaks nonsense": {script("nonsense", `echo "0123456789" >&3; sleep 600`), []string{"nonsense"}},
		"hangs":           {script("hangs", `echo waiting for the moon >&2; sleep 600`), []string{"did not come up within", "waiting for the moon"}},
	}
	f := newFixture(t, func(o *Options) { o.StartTimeout = time.Second })
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			err := f.refusal(f.start("pass", func(s *Spec) { s.Interpreter = c.interpreter }))
			require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
			for _, want := range c.want {
				require.ErrorContains(t, err, want)
			}
		})
	}
}

func TestInterpreterKilledWhileItStartsIsTriedAgain(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "python")
	body := fmt.Sprintf("#!/bin/sh\n[ -e %[1]s/once ] || { touch %[1]s/once; kill -9 $$; }\nexec %[2]s \"$@\"\n", dir, python3(t))
	require.NoError(t, os.WriteFile(path, []byte(body), 0o700)) //nolint:gosec // it must be executable
	f := newFixture(t)
	require.Equal(t, "exit code 0", f.exit(f.start("pass", func(s *Spec) { s.Interpreter = path })).Text)

	always := filepath.Join(dir, "always")
	require.NoError(t, os.WriteFile(always, []byte("#!/bin/sh\nkill -9 $$\n"), 0o700)) //nolint:gosec // it must be executable
	err := f.refusal(f.start("pass", func(s *Spec) { s.Interpreter = always }))
	require.Equal(t, yr.WorkerLost, yr.CodeOf(err), "callers may try again")
	require.ErrorContains(t, err, "killed by SIGKILL")
}

func TestFailedStartStandsForItsBackoff(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "python")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\necho x >> "+dir+"/tries\nexit 1\n"), 0o700)) //nolint:gosec // it must be executable
	f := newFixture(t)
	for range 20 {
		require.Error(t, f.refusal(f.start("pass", func(s *Spec) { s.Interpreter = path })))
	}
	tries, err := os.ReadFile(filepath.Join(dir, "tries"))
	require.NoError(t, err)
	require.Less(t, bytes.Count(tries, []byte("x")), 20)
}

func TestUnknownLanguage(t *testing.T) {
	f := newFixture(t)
	err := f.refusal(f.start("pass", func(s *Spec) { s.Language = "cobol" }))
	require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
	require.ErrorContains(t, err, `language "cobol": this node has no workers for it; it has those for python, program`)
	require.Equal(t, err, f.l.Knows("cobol"))
	require.NoError(t, f.l.Knows("program"))
	require.NoError(t, f.l.Knows(""), "the first")
}

func TestAProgramIsAWorkerOfItsOwn(t *testing.T) {
	f := newFixture(t)
	code := t.TempDir()
	script := "#!/bin/sh\necho $YR_WORKER_ID $YR_WORKER_TOKEN $YR_AGENT_SOCKET $A $PWD $@; echo wrong >&2; sleep 600 & exit 3\n"
	require.NoError(t, os.WriteFile(filepath.Join(code, "serve"), []byte(script), 0o700)) //nolint:gosec // a program
	program := func(handler string) func(*Spec) {
		return func(s *Spec) {
			s.Language, s.Handler, s.CodePaths, s.Dir, s.Env = "program", handler, []string{code}, code, map[string]string{"A": "b"}
		}
	}
	id := f.start("", program("serve --fast now"))
	require.Equal(t, "exit code 3", f.exit(id).Text, "and what it left behind is ended too")
	require.Equal(t, strings.Join([]string{id.String(), "secret", f.l.opt.Socket, "b", code, "--fast", "now"}, " ")+"\n", f.output(id, ".out"))
	require.Equal(t, "wrong\n", f.output(id, ".err"))

	for handler, want := range map[string]string{
		"":        "does not say which program",
		"missing": "there is no program missing on this node",
	} {
		err := f.refusal(f.start("", program(handler)))
		require.ErrorContains(t, err, want)
	}
	require.NoError(t, os.WriteFile(filepath.Join(code, "broken"), []byte("no program"), 0o700)) //nolint:gosec // executable
	require.ErrorContains(t, f.refusal(f.start("", program("broken"))), "exec format error")

	long := f.start("", program("sleep 600"))
	f.pid(long)
	f.l.Kill(long)
	require.Equal(t, "killed by SIGKILL", f.ended(long).Text)
}

func TestHundredWorkersAtOnce(t *testing.T) {
	f := newFixture(t)
	var ids []yr.ID
	for i := range 100 {
		ids = append(ids, f.start(fmt.Sprintf("import os; os._exit(%d)", i)))
	}
	for i, id := range ids {
		require.Equal(t, i, f.exit(id).Code)
	}
}

func TestSurvivorsAreFoundAndAdopted(t *testing.T) {
	earlier := exec.Command("sleep", "600") // what a daemon that crashed had started
	earlier.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	require.NoError(t, earlier.Start())
	pid := earlier.Process.Pid
	st, err := readStat(pid)
	require.NoError(t, err)

	f := newFixture(t)
	id := yr.NewID()
	file := runFile{Worker: id, PID: pid, StartTimeTicks: st.startTicks, Job: "job-00000001", Note: "pool"}
	reused := file
	reused.Worker, reused.StartTimeTicks = yr.NewID(), st.startTicks-1 // the pid was another process's then
	for _, r := range []runFile{file, reused} {
		body, err := json.Marshal(r)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(f.l.runPath(r.Worker), body, 0o600))
	}
	require.NoError(t, os.WriteFile(f.l.runPath(yr.NewID()), []byte("half a fi"), 0o600))
	require.NoError(t, os.WriteFile(f.l.runPath(yr.NewID())+".tmp", nil, 0o600))

	require.Equal(t, []Survivor{{Worker: id, PID: pid, Job: "job-00000001", Note: "pool"}}, f.l.Survivors())
	left, err := filepath.Glob(filepath.Join(f.l.opt.RunDir, "*"))
	require.NoError(t, err)
	require.Equal(t, []string{f.l.runPath(id)}, left, "stale files are removed")

	require.NoError(t, f.l.Adopt(id, pid))
	require.Error(t, f.l.Adopt(id, pid), "twice")
	require.Error(t, f.l.Adopt(yr.NewID(), 1<<30), "nobody has this pid")
	f.l.Kill(id)
	require.Equal(t, "killed by SIGKILL", f.ended(id).Text)
	require.NoError(t, earlier.Process.Release())
}

func TestRunFileIsThereWhileTheWorkerLives(t *testing.T) {
	f := newFixture(t)
	id := f.start("import time; time.sleep(600)")
	pid := f.pid(id)
	require.Contains(t, children(t), pid, "a child of the daemon")
	got, err := readRunFile(f.l.runPath(id))
	require.NoError(t, err)
	require.True(t, got.alive())
	require.Equal(t, runFile{Worker: id, PID: pid, StartTimeTicks: got.StartTimeTicks, Job: "job-00000001", Note: "pool"}, got)
	require.Empty(t, f.l.Survivors(), "it is ours, no survivor")
	f.l.Kill(id)
	f.ended(id)
	require.NoFileExists(t, f.l.runPath(id))
}

func TestNoOrderIsForgottenWhenTemplatesDie(t *testing.T) {
	f := newFixture(t)
	f.exit(f.start("pass"))
	ids := map[yr.ID]bool{}
	for round := range 25 {
		for range 8 {
			ids[f.start("import os; os._exit(0)")] = true
		}
		f.l.mu.Lock()
		for pid := range f.l.pids {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		f.l.mu.Unlock()
		f.await(fmt.Sprintf("answers of round %d", round), func() bool {
			for id := range ids {
				if f.refused[id] == nil && f.exits[id].Text == "" {
					return false
				}
			}
			return true
		})
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, err := range f.refused {
		require.Equal(t, yr.WorkerLost, yr.CodeOf(err), "callers may try again")
		require.Zero(t, f.started[id], "refused and started")
	}
}

func TestTemplatesEndWithTheDaemon(t *testing.T) {
	f := newFixture(t)
	f.exit(f.start("pass"))
	template := leaders(t)[0]
	f.l.mu.Lock()
	var control *os.File
	for _, tpl := range f.l.templates {
		control = tpl.process.control
	}
	f.l.mu.Unlock()
	require.NoError(t, control.Close()) // as the kernel does when the daemon is killed
	eventually(t, "end of the template", func() bool { return !alive(template) })
}

func TestStatusOfAnothersChildIsUnknown(t *testing.T) {
	exit := reap(os.Getppid())
	require.True(t, exit.Unknown)
	require.Equal(t, -1, exit.Code)
}

// BenchmarkStart/connected is the time from Start to a worker's connection;
// /rate starts workers as fast as they come.
func BenchmarkStart(b *testing.B) {
	f := newFixture(b)
	listener, err := net.Listen("unix", f.l.opt.Socket)
	require.NoError(b, err)
	b.Cleanup(func() { _ = listener.Close() })
	const connect = "import os, socket as s; s.socket(s.AF_UNIX).connect(socket); os._exit(0)"
	f.exit(f.start("pass"))
	b.Run("connected", func(b *testing.B) {
		for b.Loop() {
			f.start(connect)
			c, err := listener.Accept()
			require.NoError(b, err)
			_ = c.Close()
		}
	})
	b.Run("rate", func(b *testing.B) {
		ids := make([]yr.ID, b.N)
		for i := range ids {
			ids[i] = f.start("import os; os._exit(0)")
		}
		for _, id := range ids {
			f.pid(id)
		}
		b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "workers/s")
	})
}

func TestAnAdoptedWorkerKeepsItsReservation(t *testing.T) {
	f := newFixture(t)
	id := f.start("import time; held = b'x' * (40 << 20); print('full', flush=True); time.sleep(600)", func(s *Spec) {
		s.Need = yr.Resources{yr.Memory: yr.Amount(20)}
	})
	f.says(id)
	next := newFixture(t, func(o *Options) {
		o.RunDir, o.Memory = f.l.opt.RunDir, func() memory.Node { return memory.Node{Floor: 1} }
	})
	require.NoError(t, next.l.Adopt(id, f.pid(id)))
	require.Regexp(t, `out of memory.* used 4\d MB with 20 MB reserved`, next.ended(id).Text)
	require.NoError(t, f.l.Close(t.Context()))
}
