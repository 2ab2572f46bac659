package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const (
	admin, ada, bob, eve = harness.Admin, harness.Ada, harness.Bob, harness.Eve

	keepAKey = `yr.init(); yr.kv_write("k", b"kept", write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)`
	// whoWorks prints the user of a worker, and sends shared memory both ways.
	whoWorks = `
yr.init()
user, back = yr.get(yr.invoke(lambda data: (os.getuid(), data)).invoke(yr.put(b"x" * 2**21)))
assert back == b"x" * 2**21
print(user, end="")
`
)

func TestDataOutlivesTheTemporaryDirectory(t *testing.T) {
	t.Parallel()
	m := harness.NewMachine(t)
	for user, place := range map[int]string{admin: "/var/lib/yr/data", ada: "/home/4001/.local/state/yr/data"} {
		m.Python(user, keepAKey) // on a temporary cluster
		m.Must(user, `test ! -e "$1"`, place)

		m.Must(user, "yr start --master --log-dir-prefix /tmp/yr_sessions") // where released versions have it
		m.Python(user, keepAKey)
		token := m.Must(user, "yr stop >&2; cat /tmp/yr_sessions/data/token")
		said := m.Must(user, "yr start --master")
		require.Contains(t, said, "Moving the data from /tmp/yr_sessions/data to "+place)
		require.Contains(t, said, "Data is in "+place+"\n")
		require.Equal(t, 1, strings.Count(said, "yr start "), "one way to join")
		require.Contains(t, m.Must(user, "yr stop; ! yr start --master --state-dir ~/other 2>&1"), "leads to "+place+", not to")

		// A laptop comes back with an empty /tmp, and often with another address.
		said = m.Must(user, "rm -r /tmp/*; YR_IP_ADDRESS=127.0.0.2 yr -v start --master")
		require.Equal(t, 3, strings.Count(said, "\nOR\n"))
		require.Contains(t, m.Must(user, "yr ds get k"), "kept")
		require.Equal(t, token, m.Must(user, "cat /tmp/yr_sessions/data/token"))

		m.Must(user, `yr backup ~/backup; yr stop; rm -r /tmp/* "$1"; yr restore ~/backup; yr start --master --token "$2"`, place, token)
		require.Contains(t, m.Must(user, "yr ds get k; yr stop; rm -r /tmp/*"), "kept")
	}
	require.Contains(t, m.Must(harness.Homeless, "yr start --master 2>&1"), "warning: the data stays in /tmp/yr_sessions/data")
}

// Containers that share /tmp see each other's sessions, but not each other's processes.
func TestASessionOfAnotherPIDNamespaceKeepsItsFiles(t *testing.T) {
	t.Parallel()
	const inContainer = "unshare --pid --fork --mount-proc "
	m := harness.NewMachine(t)
	m.Must(admin, "yr start --master")
	require.Contains(t, m.Must(admin, "! "+inContainer+"yr stop 2>&1"), "runs in another PID namespace")
	require.Contains(t, m.Must(admin, "! "+inContainer+"yr status 2>&1"), "runs in another PID namespace")
	require.Contains(t, m.Must(admin, "! "+inContainer+"yr start --master 2>&1"), "belongs to a running daemon")
	require.Contains(t, m.Must(admin, "yr status"), "ReadyAgentsCount: 1")

	// This node ends with its namespace, and leaves its files.
	m.Must(admin, "yr stop; "+inContainer+"yr start --master")
	require.Contains(t, m.Must(admin, "yr stop"), "its leftovers are cleared")

	m.Python(admin, `
import subprocess
yr.init()
subprocess.run([*"`+inContainer+`".split(), sys.executable, "-c", "import yr; yr.init()"], check=True)
assert yr.get(yr.invoke(lambda: 7).invoke()) == 7
`)
}

func TestUsersOfOneMachineDoNotMeet(t *testing.T) {
	t.Parallel()
	m := harness.NewMachine(t)
	m.Must(ada, "yr start --master")
	require.Equal(t, fmt.Sprint(bob), m.Python(bob, whoWorks))
	m.Python(bob, `
from yr.datasystem import KVClient
with fails(RuntimeError, "another user", "values.allowed_users"):
    KVClient("127.0.0.1", 31501).init()
with fails(ValueError, "token"):
    yr.init(yr.Config(server_address="127.0.0.1:22773", ds_address="127.0.0.1:31501"))
`)
	require.Contains(t, m.Must(bob, "! yr status --log-dir-prefix /tmp/yr_sessions 2>&1"), "values.allowed_users")
	require.Equal(t, fmt.Sprint(ada), m.Python(admin, whoWorks), "root is admitted everywhere")
	require.Contains(t, m.Must(admin, "yr status"), "ReadyAgentsCount: 1")
	m.Must(ada, "cat /tmp/yr_sessions/latest/logs/*.out")
	m.Must(bob, "! ls /tmp/yr_sessions/latest/logs")

	for _, user := range []int{bob, admin} {
		m.Must(user, "yr start --master; yr ds set whose $(id -u)")
		require.Equal(t, fmt.Sprint(user, user), m.Python(user, whoWorks+`print("", int(yr.kv_read("whose")), end="")`))
		m.Must(user, "yr stop; ! yr stop")
	}
	m.Must(ada, "yr health")
}

func TestAnOperatorAdmitsUsers(t *testing.T) {
	t.Parallel()
	m := harness.NewMachine(t)
	require.Contains(t, m.Must(admin, `umask 027; ! yr start --master -s 'values.allowed_users=["no-such-user"]' 2>&1`), `"no-such-user"`)
	m.Must(admin, `umask 027; yr start --master -s 'values.allowed_groups=[4100]' -s 'values.allowed_users=["nobody", 4004]'`)
	for _, user := range []int{ada, harness.Homeless} {
		require.Equal(t, "0", m.Python(user, whoWorks+`assert yr.task(name="seven")(lambda: 7).start().result() == 7`))
		m.Must(user, "yr list instances; yr ds set k v; ! cat /tmp/yr_sessions/latest/run/plan.json && ! yr stop")
	}
	require.Equal(t, fmt.Sprint(eve), m.Python(eve, whoWorks))
	m.Must(admin, "yr stop; yr start --master")
	require.Equal(t, fmt.Sprint(ada), m.Python(ada, whoWorks))
	require.Contains(t, m.Must(admin, `mkdir -m 750 /tmp/closed; yr start --master --log-dir-prefix /tmp/closed -s 'values.allowed_groups=[4100]' 2>&1
		yr stop --log-dir-prefix /tmp/closed`), "unable to pass through /tmp/closed ")

	m.Must(admin, `yr stop; ln -s yr /opt/bin/dscli; cd ~; dscli start -w --worker_address 127.0.0.1:31501 \
		--start_metastore_service true --metastore_address 127.0.0.1:2379 --unix_domain_socket_dir /tmp/run/sockets --allowed_groups 4100`)
	m.Python(bob, `
from yr.datasystem import KVClient
client = KVClient("127.0.0.1", 31501)
client.init()
client.set("k", b"x" * 2**21)
assert client.get(["k"]) == [b"x" * 2**21]
`)
	require.Contains(t, m.Must(eve, "! yr ds get k --address 127.0.0.1:31501 2>&1"), "another user")
}

func TestRunningOutOfDescriptorsIsNamed(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	r := c.Command("prlimit", "--nofile=24", harness.Binary(t), "start", "--master", "--log-dir-prefix", c.Prefix).Wait()
	require.Contains(t, r.Err, "24 open files is too low")
	c.Command("prlimit", "--nofile=128", harness.Binary(t), "start", "--master", "--log-dir-prefix", c.Prefix,
		"-s", "values.cpu_num=100000", "-s", "values.memory_num=100000").MustEnd()
	c.Attach()
	c.Run(`
from yr.datasystem import KVClient

@yr.instance
class Idle:
    def ping(self):
        return 1

def refused(act):
    try:
        act()
    except Exception as e:
        assert "too many open files" in str(e) and "ulimit -n" in str(e), e
        return True
    return False

yr.init()
many = [Idle.invoke() for _ in range(100)]
failed = [refused(lambda: yr.get(one.ping.invoke(), 20)) for one in many]
assert 0 < sum(failed) < 100
clients = [KVClient() for _ in range(100)]
assert any(refused(client.init) for client in clients)
yr.kv_write("k", b"the disk is still usable", write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
del clients
for one, bad in zip(many, failed):
    bad or one.terminate()
while refused(lambda: yr.get(yr.invoke(lambda: 7).invoke())):
    pass
`)
}

// The SDK itself never travels by value, even if the program can no longer find it by its name.
func TestAProgramThatTakesTheSDKOffItsPath(t *testing.T) {
	t.Parallel()
	harness.Start(t).Run(`
sys.path.remove(os.environ["PYTHONPATH"])
yr.init()
assert yr.get(yr.invoke(lambda: yr.get(yr.put(7))).invoke()) == 7
`)
}
