package test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

// measure makes so many rounds of 1000 calls, and prints the calls a second of the best one.
const measure = `
import timeit

@yr.invoke
def f(x):
    return x

def calls():
    assert yr.get([f.invoke(i) for i in range(1000)]) == list(range(1000))

yr.init()
say(1000 / min(timeit.repeat(calls, number=1, repeat=int(sys.argv[1]))))
`

// flood sends calls and never reads a result.
const flood = `
@yr.invoke
def f(x):
    return bytes(1000)

yr.init()
yr.get(f.invoke(0))
held = [f.invoke(1) for _ in range(5000)]
say("flooding")
while True:
    held.append(f.invoke(1))
`

// withStoppedDriver starts a cluster on which a driver stands still, with many results unread.
func withStoppedDriver(t testing.TB) *harness.Cluster {
	c := harness.Start(t)
	stopped := c.Python(flood)
	stopped.Says("flooding")
	stopped.Freeze()
	return c
}

func TestStoppedDriverDoesNotHoldUpAnotherOne(t *testing.T) {
	t.Parallel()
	withStoppedDriver(t).Run(measure, "5")
}

func BenchmarkCallsBesideAStoppedDriver(b *testing.B) {
	for unit, c := range map[string]*harness.Cluster{"calls/s-alone": harness.Start(b), "calls/s-beside": withStoppedDriver(b)} {
		rate, err := strconv.ParseFloat(strings.TrimSpace(c.Run(measure, "20")), 64)
		require.NoError(b, err)
		b.ReportMetric(rate, unit)
	}
}

func TestInvokesWhoseResultsNobodyReads(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	c.Run(warmUp)
	before, part := c.Settled(), 10_000 // nine parts are well above the 32 768 unfinished calls at which invoke waits
	if harness.Soak() {
		part = 100_000
	}
	p := c.Python(`
@yr.invoke
def f(x):
    return x

yr.init()
calls = int(sys.argv[1])
for part in range(9):
    for i in range(calls):
        last = f.invoke(i)
    say(f"part {part}")
assert yr.get(last) == calls - 1
kept = [f.invoke(i) for i in range(calls)]
assert yr.get(kept[-1]) == calls - 1
`, fmt.Sprint(part))
	for n := range 9 { // it must go on, however slow the machine is
		p.Says(fmt.Sprint("part ", n))
	}
	p.MustEnd()
	c.MustReturnTo(before)
}

func TestARefusedNodeLeavesNothingButALogLine(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	address, before := c.Address(), c.Settled()
	r := harness.New(t).Yr("start", "--join", address, "--token", "the-token-of-another-cluster")
	require.NotZero(t, r.Code, r)
	harness.Eventually(t, "the log line", func() (bool, string) { return strings.Contains(c.Logs(), "refused a connection"), r.String() })
	c.MustReturnTo(before)
}

func TestDriverKilledGivesEverythingBack(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	c.Run(warmUp)
	before := c.Settled()
	p := c.Python(`
@yr.invoke
def f():
    say("in f", os.getpid())
    time.sleep(1000)

@yr.instance
class C:
    def m(self):
        return bytes(10_000_000)

yr.init()
kept = [yr.put(bytes(1_000_000)), C.invoke().m.invoke()]
yr.get(kept)
calls = [f.invoke() for _ in range(10)]
say("busy")
time.sleep(1000)
`)
	p.Says("busy")
	p.Signal(syscall.SIGKILL)
	require.Equal(t, syscall.SIGKILL, p.Wait().Signal)
	c.MustReturnTo(before)
}

func TestForkedChildrenDoNotKeepADeadDriverAlive(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	c.Run(warmUp)
	before := c.Settled()
	p := c.Python(`
import multiprocessing

@yr.invoke
def f(x):
    return x

def child():
    assert not yr.is_initialized()
    say("child", os.getpid())
    time.sleep(1000)

yr.init()
kept = yr.put(bytes(1_000_000))
assert yr.get(f.invoke(1)) == 1
process = multiprocessing.get_context("fork").Process(target=child)
process.start()
assert yr.get(f.invoke(2)) == 2
say("ready")
time.sleep(1000)
`)
	child, err := strconv.Atoi(strings.Fields(p.Says("child"))[1])
	require.NoError(t, err)
	p.Says("ready")
	p.Signal(syscall.SIGKILL)
	c.MustReturnTo(before)
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL), "it is nobody's business but the user's")
}

func TestForkedChildMayInitialiseItself(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	require.Contains(t, c.Run(`
import multiprocessing

@yr.invoke
def f(x):
    return x + 1

def child():
    yr.init()
    assert yr.get(f.invoke(1)) == 2
    yr.finalize()

yr.init()
assert yr.get(f.invoke(2)) == 3
process = multiprocessing.get_context("fork").Process(target=child)
process.start()
process.join()
assert process.exitcode == 0, process.exitcode
assert yr.get(f.invoke(3)) == 4
say("ok")
`), "ok")
}

func TestWorkersKilledWhileTheyWork(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	p := c.Python(`
@yr.invoke
def f(x):
    return os.getpid()

f = f.options(yr.InvokeOptions(retry_times=100))
yr.init()
pids = set()
while len(pids) < 20:
    seen = set(yr.get([f.invoke(i) for i in range(200)]))
    for pid in seen - pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, 9)
    pids |= seen
say("ok")
`)
	r := p.Wait()
	require.Zero(t, r.Code, r)
}

func TestDaemonChildKilled(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	p := c.Python(`
@yr.invoke
def slow(x):
    time.sleep(4)
    return x

@yr.invoke
def f(x):
    return x

@yr.instance
class Counter:
    def __init__(self):
        self.n = 0

    def add(self):
        self.n += 1
        return self.n

yr.init()
counter = Counter.invoke()
assert yr.get(counter.add.invoke()) == 1
big = yr.put(bytes(range(256)) * 40_000)
small = yr.put({"a": 1})
running = slow.invoke(7)

@yr.invoke
def count(n):
    for k in range(n):
        time.sleep(0.002)
        yield k, bytes(200_000 if k % 10 == 0 else 10)

items = count.invoke(1000)
got = [yr.get(next(items))[0] for _ in range(100)]
say("kill")
got += [yr.get(ref)[0] for ref in items]
assert got == list(range(1000)), "no item is lost, and none comes twice"
with contextlib.suppress(RuntimeError):
    assert yr.get(running, timeout=20) == 7
assert bytes(yr.get(big)[:3]) == b"\x00\x01\x02"
assert yr.get(small) == {"a": 1}
assert yr.get(f.invoke(3)) == 3
assert yr.get(counter.add.invoke()) == 2
say("survived")
`)
	p.Says("kill")
	was := c.Child()
	require.NoError(t, syscall.Kill(was, syscall.SIGKILL))
	r := p.Wait()
	require.Zero(t, r.Code, r)
	require.Contains(t, r.Out, "survived")
	c.Restarted(was)
	harness.Eventually(t, "nothing left of the driver", func() (bool, string) {
		f, err := c.Footprint()
		if err != nil {
			return false, err.Error()
		}
		return f["sessions"]+f["objects"]+f["calls"]+f["workers"] == 0, "leftovers"
	})
}

// A worker keeps 1 MiB of results. The others wait in the daemon or in the worker's socket when the daemon is killed.
func TestCallsWithUnreadResultsDoNotRunAgainAfterACrash(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	for _, stopped := range []string{"driver", "daemon", "parent"} {
		was, dir := c.Child(), t.TempDir()
		p := c.Python(`
@yr.instance(invoke_options=yr.InvokeOptions(concurrency=100))
class Runner:
    def run(self, directory):
        note = lambda name: open(f"{directory}/{name}", "ab", 0).write(b".")
        note("started")
        while not os.path.exists(f"{directory}/go"):
            time.sleep(0.05)
        note("finished")
        return bytes(60_000)

yr.init()
runner = Runner.invoke()
for result in [runner.run.invoke(sys.argv[1]) for _ in range(100)]:
    try:
        assert len(yr.get(result)) == 60_000
    except RuntimeError as error:
        assert "before the result was read" in str(error), error
assert os.path.getsize(f"{sys.argv[1]}/started") == 100
`, dir)
		awaitNotes(t, dir, "started")
		switch stopped {
		case "driver":
			p.Freeze()
		case "daemon":
			require.NoError(t, fault.Pause(was))
		default: // the calls finish while the worker waits for the next daemon
			require.NoError(t, fault.Pause(c.Parent()))
			require.NoError(t, syscall.Kill(was, syscall.SIGKILL))
		}
		require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
		awaitNotes(t, dir, "finished")
		if stopped != "parent" {
			require.NoError(t, syscall.Kill(was, syscall.SIGKILL))
		}
		require.NoError(t, syscall.Kill(c.Parent(), syscall.SIGCONT))
		if stopped == "driver" {
			p.Signal(syscall.SIGCONT)
		}
		p.MustEnd()
		c.Restarted(was)
	}
}

// A worker's thread or coroutine ends a little after its result. Here a destructor prolongs that time beyond the crash,
// while newer results push the older ones out of the worker's buffer.
func TestCallsWhoseResultsWereDroppedBeforeTheyEndedFailAfterACrash(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	for _, class := range []string{"Threads", "Coroutines"} {
		was, dir := c.Child(), t.TempDir()
		p := c.Python(`
import asyncio
directory = sys.argv[1]

def note(name):
    with open(f"{directory}/{name}", "ab", 0) as file:
        file.write(b".")
        return file.tell()

def wait_for(name):
    while not os.path.exists(f"{directory}/{name}"):
        time.sleep(0.05)

class Result:
    def __init__(self, blocks_from):
        self.blocks_from = blocks_from
    def __reduce__(self):
        return bytes, (bytes(60_000),)
    def __del__(self):
        if note("finished") >= self.blocks_from:
            wait_for("recovered")

class Threads:
    def run(self):
        note("started")
        wait_for("go")
        return Result(blocks_from=1)

class Coroutines:
    go = None
    async def run(self):
        self.go = self.go or asyncio.get_running_loop().run_in_executor(None, wait_for, "go")
        note("started")
        await self.go
        return Result(blocks_from=100)

yr.init()
runner = yr.instance(invoke_options=yr.InvokeOptions(concurrency=100))(globals()[sys.argv[2]]).invoke()
lost = 0
for result in [runner.run.invoke() for _ in range(100)]:
    try:
        assert yr.get(result) == bytes(60_000)
    except RuntimeError as error:
        assert "before the result was read" in str(error), error
        lost += 1
note("recovered")
assert 0 < lost < 100, lost
assert os.path.getsize(f"{directory}/started") == 100
`, dir, class)
		awaitNotes(t, dir, "started")
		require.NoError(t, fault.Pause(was))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
		awaitNotes(t, dir, "finished")
		require.NoError(t, syscall.Kill(was, syscall.SIGKILL))
		p.MustEnd()
		c.Restarted(was)
	}
}

// awaitNotes waits until each of 100 calls has added a byte to a file.
func awaitNotes(t *testing.T, dir, name string) {
	harness.Eventually(t, "all calls have "+name, func() (bool, string) {
		notes, _ := os.ReadFile(filepath.Join(dir, name))
		return len(notes) == 100, string(notes)
	})
}

func TestParentKilledUnderADriver(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	p := c.Python(`
@yr.invoke
def f():
    time.sleep(1000)

yr.init()
r = f.invoke()
say("ready")
with fails(RuntimeError):
    yr.get(r)
say("ended")
`)
	p.Says("ready")
	require.NoError(t, syscall.Kill(c.Parent(), syscall.SIGKILL))
	r := p.Wait()
	require.Zero(t, r.Code, r)
	require.Contains(t, r.Out, "ended")
}

func TestTemporaryClusterEndsWithItsProgram(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	p := c.Python(`
@yr.invoke
def f():
    return 1

yr.init()
assert yr.get(f.invoke()) == 1
say("ready")
time.sleep(1000)
`)
	p.Says("ready")
	p.Signal(syscall.SIGKILL)
	c.Gone()
}
