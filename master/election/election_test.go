package election_test

// Against a real etcd, which stands still and comes back. That there are never two
// leaders to act on, whatever fails, is tested with master/server.

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/master/election"
	"yr/pkg/cluster"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startEtcd runs Debian's etcd and returns where it answers, and how to stop it and
// let it go on.
func startEtcd(t *testing.T) (endpoint string, signal func(syscall.Signal)) {
	t.Helper()
	program, err := exec.LookPath("etcd")
	require.NoError(t, err, "scripts/setup.sh installs it")
	free := func() string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer func() { _ = l.Close() }()
		return "http://" + l.Addr().String()
	}
	clients, peers := free(), free()
	cmd := exec.Command(program, "--data-dir", t.TempDir(), "--name", "e", "--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peers, "--initial-advertise-peer-urls", peers, "--initial-cluster", "e="+peers,
		"--unsafe-no-fsync") // nobody is elected while a write takes over a second, as it may beside other tests
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return clients, func(s syscall.Signal) { require.NoError(t, cmd.Process.Signal(s)) }
}

// voter is one master with its own connection.
type voter struct {
	*election.Election
	etcd     *cluster.External
	followed atomic.Bool
}

func stand(t *testing.T, endpoint, address string) *voter {
	t.Helper()
	v := &voter{etcd: cluster.NewExternal(cluster.ExternalOptions{Endpoints: []string{endpoint}})}
	require.NoError(t, v.etcd.Open(t.Context()))
	registry := cluster.New(cluster.Options{Node: "n", KV: v.etcd, TablePrefix: "/training", Standby: true})
	require.NoError(t, registry.Open(t.Context()))
	v.Election = election.New(election.Options{
		KV: v.etcd, Prefix: "/training", Address: address, Member: election.MemberOf(registry.Nodes(), "n", "i"),
		Followed: func(time.Duration) bool { return v.followed.Load() },
	})
	require.NoError(t, v.Open(t.Context()))
	t.Cleanup(func() {
		require.NoError(t, v.Close(context.Background()))
		require.NoError(t, v.etcd.Close(context.Background()))
	})
	return v
}

func TestOneLeadsAndAnotherFollows(t *testing.T) {
	endpoint, signal := startEtcd(t)
	voters := make([]*voter, 3)
	for i := range voters {
		voters[i] = stand(t, endpoint, fmt.Sprint("m", i))
	}
	// agreed is the one that leads, once all know it.
	agreed := func(but *voter) (leader *voter) {
		t.Helper()
		require.Eventually(t, func() bool {
			leader = nil
			for _, v := range voters {
				if _, ok := v.Leading(); ok && v != but {
					leader = v
				}
			}
			if leader == nil {
				return false
			}
			want, _ := leader.Leader()
			for _, v := range voters {
				if address, _ := v.Leader(); v != but && address != want {
					return false
				}
			}
			return true
		}, 15*time.Second, 5*time.Millisecond)
		return leader
	}
	first := agreed(nil)
	term, _ := first.Leading()

	// etcd stands still: a leader that everybody follows goes on.
	first.followed.Store(true)
	signal(syscall.SIGSTOP)
	for began := time.Now(); time.Since(began) < 3*time.Second; time.Sleep(10 * time.Millisecond) {
		now, ok := first.Leading()
		require.True(t, ok && now == term, "after %v", time.Since(began))
	}
	first.followed.Store(false)
	require.Eventually(t, func() bool { _, ok := first.Leading(); return !ok }, 3*time.Second, 5*time.Millisecond)
	signal(syscall.SIGCONT)
	second := agreed(nil)
	later, _ := second.Leading()
	require.Greater(t, later, term)

	// Without a word: its lease runs out.
	require.NoError(t, second.etcd.Close(t.Context()))
	third := agreed(second)
	require.NotSame(t, second, third)

	// With a word: at once.
	resigned := time.Now()
	require.NoError(t, third.Close(t.Context()))
	last := voters[slices.IndexFunc(voters, func(v *voter) bool { return v != second && v != third })]
	require.Eventually(t, func() bool { _, ok := last.Leading(); return ok }, time.Second, time.Millisecond)
	t.Logf("who resigns is followed after %v", time.Since(resigned))
}
