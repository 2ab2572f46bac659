package election_test

// Against a real etcd, which stands still and comes back. That there are never two
// leaders to act on, whatever fails, is tested with master/server.

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/master/election"
	"yr/pkg/cluster"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// hangTimeout is how long a test on the real clock waits for what must happen.
const hangTimeout = time.Minute

// startEtcd runs Debian's etcd until it answers, and returns where, and how to stop
// it and let it go on. It listens on Unix sockets, which no other test can take.
func startEtcd(t *testing.T) (endpoint string, signal func(syscall.Signal)) {
	t.Helper()
	program, err := exec.LookPath("etcd")
	require.NoError(t, err, "scripts/setup.sh installs it")
	const clients, peers = "unix://clients:0", "unix://peers:0" // etcd wants a port, and makes it part of the file's name
	cmd := exec.Command(program, "--data-dir", "data", "--name", "e", "--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "e="+peers, "--enable-grpc-gateway=false",
		"--unsafe-no-fsync") // nobody is elected while a write takes over a second, as it may beside other tests
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	endpoint = "unix://" + filepath.Join(cmd.Dir, "clients:0")
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		etcd := cluster.NewExternal(cluster.ExternalOptions{Endpoints: []string{endpoint}})
		assert.NoError(c, etcd.Open(t.Context()))
		assert.NoError(c, etcd.Close(t.Context()))
	}, hangTimeout, 10*time.Millisecond, "etcd answers")
	return endpoint, func(s syscall.Signal) { require.NoError(t, cmd.Process.Signal(s)) }
}

// voter is one master.
type voter struct {
	*election.Election
	followed atomic.Bool
	within   atomic.Int64 // the time.Duration that Followed was last asked about
}

func stand(t *testing.T, kv cluster.KV, address string) *voter {
	t.Helper()
	v := &voter{}
	registry := cluster.New(cluster.Options{Node: "n", KV: kv, TablePrefix: "/training", Standby: true})
	require.NoError(t, registry.Open(t.Context()))
	v.Election = election.New(election.Options{
		KV: kv, Prefix: "/training", Address: address, Member: election.MemberOf(registry.Nodes(), "n", "i"),
		Followed: func(within time.Duration) bool {
			v.within.Store(int64(within))
			return v.followed.Load()
		},
	})
	require.NoError(t, v.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, v.Close(context.Background())) })
	return v
}

// agreed is the voter that leads, once all know it.
func agreed(t *testing.T, timeout time.Duration, voters []*voter) (leader *voter) {
	t.Helper()
	require.Eventually(t, func() bool {
		at := slices.IndexFunc(voters, func(v *voter) bool { _, ok := v.Leading(); return ok })
		if at < 0 {
			return false
		}
		leader = voters[at]
		want, _ := leader.Leader()
		return !slices.ContainsFunc(voters, func(v *voter) bool { address, _ := v.Leader(); return address != want })
	}, timeout, 5*time.Millisecond, "all agree on a leader")
	return leader
}

func TestOneLeadsAndAnotherFollows(t *testing.T) {
	endpoint, signal := startEtcd(t)
	voters := make([]*voter, 3)
	connections := map[*voter]*cluster.External{}
	for i := range voters {
		etcd := cluster.NewExternal(cluster.ExternalOptions{Endpoints: []string{endpoint}})
		t.Cleanup(func() { require.NoError(t, etcd.Close(context.Background())) })
		require.NoError(t, etcd.Open(t.Context()))
		voters[i] = stand(t, etcd, fmt.Sprint("m", i))
		connections[voters[i]] = etcd
	}
	first := agreed(t, hangTimeout, voters)
	term, _ := first.Leading()

	// etcd stands still: a leader that is not followed gives up.
	signal(syscall.SIGSTOP)
	require.Eventually(t, func() bool { now, _ := first.Leading(); return now == 0 }, hangTimeout, 5*time.Millisecond)
	signal(syscall.SIGCONT)
	second := agreed(t, hangTimeout, voters)
	later, _ := second.Leading()
	require.Greater(t, later, term)

	// The leader loses its connection, and its lease runs out.
	require.NoError(t, connections[second].Close(t.Context()))
	voters = slices.DeleteFunc(voters, func(v *voter) bool { return v == second })
	third := agreed(t, hangTimeout, voters)

	// The leader resigns.
	require.NoError(t, third.Close(t.Context()))
	agreed(t, hangTimeout, slices.DeleteFunc(voters, func(v *voter) bool { return v == third }))
}
