package test

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

func TestStartStopStartAgain(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	require.Zero(t, c.Yr("health").Code)
	require.Contains(t, c.Yr("status").Out, "ReadyAgentsCount: 1")
	c.Stop()
	c.Gone()
	c.MustStart()
	require.Zero(t, c.Yr("health").Code)
}

func TestStopWithoutACluster(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	r := c.Yr("stop")
	require.NotZero(t, r.Code)
	require.Contains(t, r.Err, "yr start --master")
}

func TestMalformedSettings(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct{ set, want string }{
		"no value":          {"values.cpu_num", "values.cpu_num"},
		"no TOML":           {"values.cpu_num=4 4", "values.cpu_num"},
		"wrong type":        {`values.cpu_num="many"`, "values.cpu_num"},
		"negative":          {"values.cpu_num=-1", "values.cpu_num"},
		"no JSON":           {`function_agent.args.custom_resources="{ssd}"`, "custom_resources"},
		"negative custom":   {`function_agent.args.custom_resources="{\"ssd\":-1}"`, "ssd"},
		"port out of range": {"values.function_master.global_scheduler_port=70000", "global_scheduler_port"},
	} {
		t.Run(name, func(t *testing.T) {
			c := harness.New(t)
			r := c.Yr("start", "--master", "-s", row.set)
			require.NotZero(t, r.Code, r)
			require.Contains(t, r.Err, row.want)
			require.NotContains(t, r.Err, "goroutine ", "no stack for a person's mistake")
		})
	}
}

// busyPort takes a port for the length of the test.
func busyPort(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
}

// freePort returns a port that was free a moment ago.
func freePort(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	return strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
}

func TestPortInUse(t *testing.T) {
	t.Parallel()
	busy, free := busyPort(t), freePort(t)
	ports := []string{
		"-s", "values.function_master.global_scheduler_port=" + busy,
		"-s", "values.function_proxy.grpc_listen_port=" + free,
	}
	fixed := harness.New(t)
	r := fixed.Yr(append([]string{"start", "--master", "--port-policy", "FIX"}, ports...)...)
	require.NotZero(t, r.Code, r)
	require.Contains(t, r.Err, busy)
	require.Contains(t, r.Err, "global_scheduler_port")
	fixed.Gone()
}

func TestSecondStartOnTheSameDirectory(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	r := c.Yr("start", "--master")
	require.NotZero(t, r.Code, r)
	require.Contains(t, r.Err, strconv.Itoa(c.Parent()), "it names the daemon that is there")
	require.Contains(t, r.Err, "yr stop")
	require.Zero(t, c.Yr("health").Code, "the first one is not disturbed")
}

func TestTwoClustersLeaveEachOtherAlone(t *testing.T) {
	t.Parallel()
	one, two := harness.Start(t), harness.Start(t)
	one.Stop()
	one.Gone()
	require.Zero(t, two.Yr("health").Code)
	require.Contains(t, two.Yr("status").Out, "ReadyAgentsCount: 1")
}

func TestInterruptWhileStartingLeavesNothing(t *testing.T) {
	t.Parallel()
	for _, after := range []int{0, 5, 10, 20, 40, 80} { // milliseconds
		c := harness.New(t)
		p := c.Command(harness.Binary(t), "--log-dir-prefix", c.Prefix, "start", "--master")
		timer := time.NewTimer(time.Duration(after) * time.Millisecond)
		<-timer.C
		p.Signal(syscall.SIGINT)
		if r := p.Wait(); r.Code == 0 { // it was ready before
			c.Attach()
			c.Stop()
		}
		c.Gone()
	}
}

func TestChildKilledIsReplaced(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	was := c.Child()
	require.NoError(t, syscall.Kill(was, syscall.SIGKILL))
	began := time.Now()
	c.Restarted(was)
	harness.Eventually(t, "health", func() (bool, string) { r := c.Yr("health"); return r.Code == 0, r.String() })
	t.Logf("healthy again after %v", time.Since(began))
}

func TestParentKilledEndsEverything(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	require.NoError(t, syscall.Kill(c.Parent(), syscall.SIGKILL))
	c.Gone()
	c.MustStart()
}

func TestBothKilledAndStartedAgain(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	child := c.Child()
	require.NoError(t, fault.Pause(c.Parent())) // so that it restarts nothing
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	require.NoError(t, syscall.Kill(c.Parent(), syscall.SIGKILL))
	harness.Eventually(t, "their end", func() (bool, string) { return len(c.Processes()) == 0, "" })
	c.MustStart()
	require.Zero(t, c.Yr("health").Code)
}

func TestTokenIsKeptFromOthers(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	info, err := os.Stat(filepath.Join(c.Prefix, "data", "token"))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
}

// A node listens where others would look for it, and on a machine without any outer address it needs none.
func TestWhereANodeListens(t *testing.T) {
	t.Parallel()
	const outer = "ip link add one type bridge; ip link add two type bridge; ip addr add 10.9.8.7/24 dev one; " +
		"ip addr add 10.6.5.4/24 dev two; ip link set one up; ip link set two up; "
	for name, row := range map[string]struct{ network, want string }{
		"loopback alone":          {"ip link set lo up", "listens at 127.0.0.1, ports 22770, 22773 and 31501. Only this machine gets there"},
		"IPv6 alone":              {"ip link add one type bridge; ip addr add fd00::7/64 dev one; ip link set one up; ip link set lo up", "listens at 127.0.0.1, ports"},
		"a network of its own":    {outer + "ip link set lo up", "listens at 10.9.8.7, ports"},
		"a way to others":         {outer + "ip link set lo up; ip route add default via 10.6.5.1", "listens at 10.6.5.4, ports"},
		"the better of two ways":  {outer + "ip link set lo up; ip route add default via 10.6.5.1 metric 20; ip route add default via 10.9.8.1 metric 10", "listens at 10.9.8.7, ports"},
		"a way from some address": {outer + "ip link set lo up; ip addr add 10.6.5.9/24 dev two; ip route add default via 10.6.5.1 src 10.6.5.9", "listens at 10.6.5.9, ports"},
		"no loopback":             {"true", "ip link set lo up"},
	} {
		t.Run(name, func(t *testing.T) {
			c := harness.New(t)
			script := row.network + `; unset YR_IP_ADDRESS; exec "$0" --log-dir-prefix "$1" start --master -s values.cpu_num=1000 -s values.memory_num=1024`
			r := c.Command(append(harness.Unshare(t, "--net"), "sh", "-ec", script, harness.Binary(t), c.Prefix)...).Wait()
			require.Contains(t, r.Out+r.Err, row.want)
			if r.Code == 0 {
				c.Attach()
			}
		})
	}
}
