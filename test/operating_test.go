package test

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestProgramsFindANodeOnIPv6(t *testing.T) {
	t.Parallel()
	probe, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skipf("this machine has no IPv6: %v", err)
	}
	require.NoError(t, probe.Close())
	c := harness.Start(t, "-s", `values.host_ip="::1"`)
	token, err := os.ReadFile(filepath.Join(c.Session.DataDir, "token"))
	require.NoError(t, err)
	c.Run(`
from yr.datasystem import KVClient

address = "` + c.Address() + `"
remote = yr.Config(server_address=address, in_cluster=False, enable_tls=False, auth_token="` + string(token) + `")
for config in (yr.Config(), yr.Config(server_address=address), remote):
    yr.init(config)
    assert yr.get(yr.invoke(lambda: os.environ["HOST_IP"]).invoke()) == "::1"
    yr.finalize()
client = KVClient("::1", int(address.rpartition(":")[2]))
client.init()
client.set("greeting", b"hello")
`)
	require.Contains(t, c.MustYr("ds", "get", "greeting"), "hello")
}

func TestAStartCanPrintTheLogsAlsoWhenItFails(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	_, port, _ := net.SplitHostPort(busy.Addr().String())
	c := harness.New(t)
	for range 4 {
		r := c.Yr("start", "--master", "--block", "true", "--log-to-stdout", "-s", "values.fs.log.max_sessions=1",
			"-s", `values.host_ip="127.0.0.1"`, "-s", "values.function_proxy.grpc_listen_port="+port)
		require.Equal(t, 1, r.Code, r)
		require.Regexp(t, `daemon\[\d+\] cannot start: .*in use`, r.Out)
	}
	sessions, _ := filepath.Glob(filepath.Join(c.Prefix, "2*"))
	require.Len(t, sessions, 2, "the last start, and one before it")
}
