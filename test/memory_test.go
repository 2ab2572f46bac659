package test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// aSmallStore is 64 MiB of shared memory.
var aSmallStore = []string{"-s", "values.shared_memory_num=64"}

func TestStoreFull(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, append([]string{"-s", "values.ds_worker.spill_objects=false"}, aSmallStore...)...)
	c.Run(warmUp)
	before := c.Settled()
	c.Run(`
yr.init()
held = []
with fails(RuntimeError, "4202", "failed to put object", "values.ds_worker.spill=true"):
    for _ in range(100):
        held.append(yr.put(bytes(8 << 20)))
assert len(held) >= 4, len(held)
@yr.invoke
def big(n):
    return bytes(n)

with fails(RuntimeError, "4202"):
    yr.get(big.invoke(100 << 20))
assert all(bytes(yr.get(r)[:1]) == b"\0" for r in held), "what was there is untouched"
held.clear()
for _ in range(20):
    assert len(yr.get(yr.put(bytes(8 << 20)))) == 8 << 20
`)
	c.MustReturnTo(before)
}

func TestPutAndDropReusesMemory(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, aSmallStore...)
	c.Run(`
yr.init()
for i in range(400):
    value = yr.get(yr.put(bytes([i % 256]) * (1 << 20)))
    assert value[0] == value[-1] == i % 256
`)
}

func TestViewPinsItsObject(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, aSmallStore...)
	c.Run(`
import numpy

yr.init()
r = yr.put(numpy.full(1 << 20, 7, dtype=numpy.uint8))
view = yr.get(r)
del r
for i in range(100):
    yr.put(numpy.full(1 << 20, i, dtype=numpy.uint8))
assert (view == 7).all()
with fails(ValueError, "read-only"):
    view[0] = 1
`)
}

// A client that writes to, or cuts, what it was given must harm nobody else.
func TestClientCannotSpoilSharedMemory(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	c.Run(warmUp)
	before, was := c.Settled(), c.Child()
	c.Run(`
import ctypes

yr.init()
size = 8 << 20
r = yr.put(b"\x07" * size)

@yr.invoke
def attack(value):
    """Try everything that one can do to the descriptors and mappings of this process."""
    # Root may open any file: be its owner and no more, as a worker of another user is.
    assert ctypes.CDLL(None).capset((ctypes.c_uint32 * 2)(0x20080522, 0), (ctypes.c_uint32 * 6)()) == 0
    done = []
    for name in os.listdir("/proc/self/fd"):
        path = "/proc/self/fd/" + name
        with contextlib.suppress(OSError):
            if "memfd:" not in os.readlink(path) or "progress" in os.readlink(path):
                continue
            for how in (os.O_RDWR, os.O_WRONLY):
                with contextlib.suppress(OSError):
                    fd = os.open(path, how)
                    done.append("opened for writing")
                    os.pwrite(fd, b"\x00" * 4096, 0)
            for length in (0, 1 << 40):
                with contextlib.suppress(OSError):
                    os.ftruncate(int(name), length)
                    done.append("truncated")
    return done

@yr.invoke
def scribble(value):
    view = memoryview(value)
    import numpy
    place = numpy.frombuffer(view, dtype=numpy.uint8).ctypes.data
    ctypes.memset(place, 0, 4096)
    return view[0]

assert yr.get(attack.invoke(r)) == []
assert yr.get(scribble.invoke(r)) == 0
assert bytes(yr.get(r)) == b"\x07" * size
`)
	require.Equal(t, was, c.Child(), "the daemon crashed")
	c.MustReturnTo(before)
}

// memoryGroup makes a memory cgroup of so many MiB; the test is skipped where that is not allowed.
func memoryGroup(t *testing.T, mib int) (join string) {
	for _, g := range []struct{ dir, limit, swap string }{
		{"/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.memsw.limit_in_bytes"},
		{"/sys/fs/cgroup", "memory.max", "memory.swap.max"},
	} {
		dir := filepath.Join(g.dir, "yr-test-"+strconv.Itoa(os.Getpid()))
		if os.Mkdir(dir, 0o755) != nil {
			continue
		}
		t.Cleanup(func() {
			harness.Eventually(t, "an empty cgroup", func() (bool, string) { err := os.Remove(dir); return err == nil, fmt.Sprint(err) })
		})
		if err := os.WriteFile(filepath.Join(dir, g.limit), []byte(strconv.Itoa(mib<<20)), 0o600); err != nil {
			continue
		}
		return filepath.Join(dir, "cgroup.procs")
	}
	t.Skip("no memory cgroup can be made here (it takes root)")
	return ""
}

const useMemory = `
import numpy

@yr.invoke
def total(a):
    return int(a.sum())

yr.init()
for i in range(30):
    assert yr.get(total.invoke(yr.put(numpy.full(4 << 20, 1, dtype=numpy.uint8)))) == 4 << 20
held = []
with fails(RuntimeError, "4202"):
    while True:
        held.append(yr.put(numpy.full(4 << 20, 1, dtype=numpy.uint8)))
say("ok", len(held))
`

func TestSmallMemoryGroup(t *testing.T) {
	t.Parallel()
	procs := memoryGroup(t, 512)
	inside := func(argv ...string) []string {
		return append([]string{"sh", "-c", `echo $$ > "$0" && exec "$@"`, procs}, argv...)
	}
	c := harness.New(t)
	r := c.Command(inside(harness.Binary(t), "--log-dir-prefix", c.Prefix, "start", "--master", "-s", "ds_worker.args.spill_size_limit=67108864")...).Wait()
	require.Zero(t, r.Code, r)
	c.Attach()
	was := c.Child()
	r = c.Command(inside(harness.Python(t), c.Driver(useMemory))...).Wait()
	require.Zero(t, r.Code, r)
	require.Contains(t, r.Out, "ok")
	require.Equal(t, was, c.Child(), "the daemon was killed")
}

func TestSmallSharedMemoryMount(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	script := strings.Join([]string{
		"mount -t tmpfs -o size=64m none /dev/shm",
		fmt.Sprintf("exec %s --log-dir-prefix %s start --master -s values.memory_num=2048", harness.Binary(t), c.Prefix),
	}, " && ")
	r := c.Command(append(harness.Unshare(t, "--mount"), "sh", "-c", script)...).Wait()
	require.Zero(t, r.Code, r)
	c.Attach()
	require.Contains(t, c.Run(`
import numpy

@yr.invoke
def total(a):
    return int(a.sum())

yr.init()
big = yr.put(numpy.full(200 << 20, 1, dtype=numpy.uint8))
assert yr.get(total.invoke(big)) == 200 << 20
assert yr.get(yr.invoke(lambda: os.listdir("/dev/shm")).invoke()) == []
say("ok")
`), "ok")
}

// The node reads a /proc/meminfo that the program writes, so no memory has to be filled.
func TestAShortNodeEndsTheWorkerFurthestOver(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	meminfo := harness.Folder(t, map[string]string{"meminfo": "MemTotal: 8388608 kB\nMemAvailable: 1048576 kB\n"}) + "/meminfo"
	script := fmt.Sprintf("mount --bind %s /proc/meminfo && exec %s --log-dir-prefix %s start --master --cpu_num 4000", meminfo, harness.Binary(t), c.Prefix)
	r := c.Command(append(harness.Unshare(t, "--mount"), "sh", "-c", script)...).Wait()
	require.Zero(t, r.Code, r)
	c.Attach()
	c.Run(fmt.Sprintf("meminfo, command = %q, [%q, '--log-dir-prefix', %q]\n", meminfo, harness.Binary(t), c.Prefix) + `
import json, subprocess, time, numpy

def available(mb):
    with open(meminfo, "r+") as file:
        file.write("MemTotal: 8388608 kB\nMemAvailable: %7d kB\n" % (mb << 10))

@yr.instance
class Holder:
    def hold(self, mb, shared=None):
        self.held = b"x" * (mb << 20), shared, shared is None or shared.sum()

    def ping(self):
        pass

    def fork(self):
        if os.fork() == 0:
            time.sleep(600)

def holder(reserved, *held):
    one = Holder.options(yr.InvokeOptions(cpu=300, memory=reserved)).invoke()
    yr.get(one.hold.invoke(*held))
    return one

@yr.invoke
def greedy():
    held = b"x" * (150 << 20)
    available(100)
    time.sleep(600)

yr.init()
reader, large, over = holder(128, 0, yr.put(numpy.ones(140 << 20, "u1"))), holder(300, 200), holder(128, 140)
yr.get(large.fork.invoke())
listed = json.loads(subprocess.check_output(command + ["list", "instances", "-o", "json"]))
used = {v["id"]: v["memory_used"] for v in listed}
for one, mb in (reader, 0), (large, 200), (over, 140):
    assert mb < used[one.real_id] < mb + 40, used

with fails(RuntimeError, "out of memory", "100 of 8192 MB", "128 MB reserved"):
    yr.get(greedy.options(yr.InvokeOptions(cpu=300, memory=128)).invoke())
with fails(RuntimeError, "out of memory"):
    while True:
        yr.get(over.ping.invoke())
yr.get([reader.ping.invoke(), large.ping.invoke()])
`)
}
