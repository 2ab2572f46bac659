//go:build long

package several

// Masters whose disks fill up, and tenants that reach their quota of stored bytes.

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/space"
	"yr/test/harness"
	"yr/test/harness/fault"
)

const storing = `
from dataclasses import dataclass
from yr import actors
from yr.datasystem import KVClient, WriteMode
THROUGH, BACK = WriteMode.WRITE_THROUGH_L2_CACHE, WriteMode.WRITE_BACK_L2_CACHE
yr.init()
kv = KVClient("127.0.0.1", 31501)
kv.init()

def until(holds):
    while not holds():
        time.sleep(0.05)

def refusal(f, *args):
    try:
        f(*args)
    except Exception as e:
        assert "disk" in str(e) or "quota" in str(e), e
        return str(e)

def fill(size):
    for i in range(5000):
        if why := refusal(kv.set, f"cache:{i}", os.urandom(size), THROUGH):
            return why
    raise AssertionError("nothing was refused")

@dataclass
class Count:
    n: int = 0

class Counter(actors.Actor[Count]):
    def add(self) -> int:
        self.state.n += 1
        return self.state.n
    def read(self) -> int:
        return self.state.n
    def add_after(self, path: str) -> None:
        until(lambda: os.path.exists(path))
        self.state.n += 1
        open(path + ".tried", "w").close()

@yr.task(cpu=100)
def echo(x):
    return x
`

func (m *manual) smallDisk(n *harness.Node) *fault.Disk {
	disk, err := fault.Mount(data(n), 300<<20)
	require.NoError(m.t, err)
	m.Lab.After("umount -l '" + data(n) + "' 2>/dev/null")
	m.t.Cleanup(func() { _ = disk.Unmount() })
	return disk
}

// awaitWrites waits until a write is refused with a text, or until it is accepted if the text is empty.
func (m *manual) awaitWrites(n *harness.Node, refusal string) {
	m.t.Helper()
	harness.Eventually(m.t, "the answer to a write: "+refusal, func() (bool, string) {
		r := n.Yr("ds", "set", "probe", "1", "--mode", "WRITE_THROUGH_L2_CACHE")
		return (r.Code == 0) == (refusal == "") && strings.Contains(r.Err, refusal), r.String()
	})
}

func TestLongFullDiskProcedure(t *testing.T) {
	t.Parallel()
	m := newManual(t)
	m.smallDisk(m.m1)
	m.must("m1$ yr start --master --token-file token")
	m.set(m.m1, "kept")
	require.Contains(t, m.m1.Run(storing+`say(fill(200_000))`), data(m.m1)+" on node m1")

	require.Contains(t, m.follow("A full disk", 0), "keys of tenant default")
	m.has(m.m1, "kept")
	m.follow("A full disk", 1)
	harness.Eventually(t, "the space is back", func() (bool, string) {
		s, err := m.m1.API().Storage(t.Context())
		return err == nil && s.Disks[0].Free > s.Disks[0].Total/2, m.m1.Yr("status").String()
	})
	m.set(m.m1, "changed")
	m.follow("Restoring a backup", 0)
	m.has(m.spare, "kept")
}

func TestLongFullDiskLosesNoWork(t *testing.T) {
	t.Parallel()
	m := newManual(t)
	disk := m.smallDisk(m.m1)
	m.must("m1$ yr start --master --token-file token")
	p := m.m1.Python(storing+`
go = sys.argv[1] + "/go"

@yr.step
def note(path):
    with open(path, "a") as f:
        f.write("x")
    return 1

@yr.task(cpu=100)
def work(name):
    open(go + name, "w").close()
    until(lambda: os.path.exists(go))
    return echo.start(7).result() if name == "parent" else note(go + name) + note(go + name)

actors.register(Counter)
ada, bob, eve = map(Counter.named, ["ada", "bob", "eve"])
assert (ada.add(), bob.add(), eve.add(), echo.start(1).result()) == (1, 1, 1, 1)
runs = {name: work.start(name) for name in ("steps", "parent", "cancelled")}
until(lambda: all(os.path.exists(go + name) for name in runs))
actors.tell_stored(bob.add_after, go)
say("running"); input()

open(go, "w").close()
assert "node m1" in refusal(echo.start, 2)
assert "node m1" in refusal(ada.add) and ada.read() == 1
until(lambda: os.path.getsize(go + "cancelled") and os.path.exists(go + ".tried"))
runs["cancelled"].cancel()
with fails(Exception, "cancel"):
    runs["cancelled"].result()
kv.set("behind", b"saved later", BACK)
until(lambda: refusal(kv.set, "more", b"1", BACK))
assert os.path.getsize(go + "steps") <= 1
say("refused"); input()

assert (runs["steps"].result(), runs["parent"].result(), ada.add()) == (2, 7, 2)
assert os.path.getsize(go + "steps") == 2
until(lambda: bob.read() == 2 and not refusal(kv.set, "more", b"1", BACK))
`, t.TempDir())
	p.Says("running")
	require.NoError(t, disk.Fill())
	m.awaitWrites(m.m1, "disk full")
	p.Tell("")
	p.Says("refused")
	m.must("m1$ yr actors delete Counter/eve")
	m.follow("Taking backups", 0)
	require.Contains(t, m.m1.Yr("doctor").Out, "refuses writes")
	require.NoError(t, disk.Free())
	m.awaitWrites(m.m1, "")
	p.Tell("")
	p.MustEnd()

	harness.Eventually(t, "the ballast is back", func() (bool, string) {
		return space.SizeOf(t.Context(), data(m.m1, space.BallastFile)) >= 300<<20/8, ""
	})
	require.NoError(t, disk.Fill())
	m.awaitWrites(m.m1, "disk full")
	m.must("m1$ yr ds set stock last --mode WRITE_BACK_L2_CACHE")
	m.must("m1$ yr stop")
	require.NoError(t, disk.Fill())
	m.must("m1$ yr start --master --token-file token")
	m.has(m.m1, "last")
	require.Equal(t, "saved later", m.must("m1$ yr ds get behind"))
	m.must("m1$ yr ds del behind")
	m.awaitWrites(m.m1, "disk full")
	require.NoError(t, disk.Free())
	m.awaitWrites(m.m1, "")
}

func TestLongFullDiskOfAFollower(t *testing.T) {
	t.Parallel()
	m := newManual(t)
	disk := m.smallDisk(m.m3)
	m.must("m1$ yr start --master --token-file token")
	m.must("m2$ yr start --master --join 10.0.0.1 --token-file token")
	m.must("m3$ yr start --master --join 10.0.0.1 --token-file token")
	require.Contains(t, m.m2.Run(storing+`say(fill(1_000_000))`), "on node m3")
	m.follow("A full disk", 1)
	m.awaitWrites(m.m1, "")

	harness.Eventually(t, "the values have left the disk", func() (bool, string) {
		return space.SizeOf(t.Context(), data(m.m3, "records", "blobs")) < 5<<20, ""
	})
	require.NoError(t, disk.Fill())
	m.awaitWrites(m.m1, "on node m3")
	require.Contains(t, m.must("m2$ yr status"), "m3: FULL")
	m.follow("A full disk", 2)
	m.awaitWrites(m.m1, "")
	m.set(m.m1, "meanwhile")
	require.NoError(t, disk.Free())
	m.must("m3$ yr start --master --join 10.0.0.1 --token-file token")
	m.has(m.m3, "meanwhile")
}

func TestLongQuotaOfStoredBytes(t *testing.T) {
	t.Parallel()
	m := newManual(t)
	file := filepath.Join(t.TempDir(), "quotas.json")
	require.NoError(t, os.WriteFile(file, []byte(`{"quotas": {"shop": {"max_stored_mb": 4}, "*": {}}}`), 0o600))
	require.Contains(t, m.must("m1$ yr start --master --token-file token --quota_config_file "+file), `"*" is not a tenant's name`)
	p := m.m1.Python(strings.Replace(storing, "yr.init()", `yr.init(yr.Config(tenant_id="shop"))`, 1) + `
actors.register(Counter)
assert Counter.named("ada").add() == echo.start(1).result() == 1
assert "max_stored_mb=4" in fill(300_000)
assert "max_stored_mb=4" in refusal(echo.start, os.urandom(400_000))
say("refused"); input()
kv.delete([f"cache:{i}" for i in range(10)])
until(lambda: not refusal(echo.start, os.urandom(400_000)))
`)
	p.Says("refused")
	m.m1.Run(storing + `kv.set("other", os.urandom(5 << 20), THROUGH)`)
	for _, kind := range []string{"keys", "tasks", "actors"} {
		harness.Eventually(t, kind+" count for their tenant", func() (bool, string) {
			status := m.must("m1$ yr status")
			return strings.Contains(status, kind+" of tenant shop"), status
		})
	}
	p.Tell("")
	p.MustEnd()
}
