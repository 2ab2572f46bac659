package test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestIdleHTTPConnectionsLeaveDescriptorsForWork(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	c.Command("prlimit", "--nofile=256", harness.Binary(t), "start", "--master", "--log-dir-prefix", c.Prefix).MustEnd()
	c.Attach()
	ports := []string{c.Address(), strings.TrimPrefix(c.Session.FrontendURL, "http://")}
	for i := range 300 {
		conn, err := net.Dial("tcp", ports[i%len(ports)])
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		require.NoError(t, conn.SetDeadline(time.Now().Add(harness.Patience)))
		_, err = io.WriteString(conn, "GET /global-scheduler/healthy HTTP/1.1\r\nHost: node\r\n\r\n")
		require.NoError(t, err)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err, "connection %d", i)
		require.NoError(t, response.Body.Close())
	}
	require.Contains(t, c.Run("import yr; yr.init(); print(yr.get(yr.invoke(lambda: 6 * 7).invoke()))"), "42")
	require.NotContains(t, c.Logs(), "too many open files")
}
