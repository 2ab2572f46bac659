package several

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/httpclient"
	"yr/test/harness"
)

// TestEveryReadAnswersAfterAFailover asks for each route without parameters that has answered before the leader's death.
func TestEveryReadAnswersAfterAFailover(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 0)
	leader := c.Leader()
	var document struct{ Paths map[string]map[string]any }
	_, text := readFrom(t, leader, "/yr/v1/openapi.json")
	require.NoError(t, json.Unmarshal(text, &document))
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(document.Paths)), func(path string) bool {
		isRead := document.Paths[path]["get"] != nil && !strings.Contains(path, "{")
		isCostly := strings.HasPrefix(path, "/debug/") || strings.HasSuffix(path, "/containers")
		if !isRead || isCostly {
			return true
		}
		status, _ := readFrom(t, leader, path)
		return status != http.StatusOK
	})
	require.Subset(t, paths, []string{"/yr/v1/jobs", "/yr/v1/audit", "/yr/v1/tasks", "/yr/v1/applications", "/api/jobs"})

	survivors := c.Others(leader)
	leader.PowerOff()
	for _, n := range survivors {
		harness.Eventually(t, "the leader's death is known", func() (bool, string) {
			nodes := n.Yr("nodes").Out
			return strings.Contains(nodes, "unreachable"), nodes
		})
	}
	var needAllNodes []string // openYuanrong's responses cannot say that a node's part is missing, so they refuse
	for _, n := range survivors {
		for _, path := range paths {
			status, body := readFrom(t, n, path)
			if status != http.StatusOK && !strings.HasPrefix(path, "/yr/") && strings.Contains(string(body), "did not answer") {
				needAllNodes = append(needAllNodes, path)
				continue
			}
			assert.Equal(t, http.StatusOK, status, "%s on %s: %.300s", path, n.Name, body)
		}
	}
	harness.Eventually(t, "the leader is given up", func() (bool, string) {
		done := survivors[0].Yr("give-up", leader.Name)
		return done.Code == 0, done.Err
	})
	for _, path := range needAllNodes {
		harness.Eventually(t, path+" answers without the node", func() (bool, string) {
			status, body := readFrom(t, survivors[0], path)
			return status == http.StatusOK, string(body)
		})
	}
}

// readFrom sends a GET request to a node's Unix socket.
func readFrom(t *testing.T, n *harness.Node, path string) (status int, body []byte) {
	t.Helper()
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", n.Session.APISocket)
	}
	client := httpclient.New(httpclient.Options{Dial: dial})
	defer client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://yr"+path, http.NoBody)
	require.NoError(t, err)
	response, err := client.Do(request)
	require.NoError(t, err, path)
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	require.NoError(t, err, path)
	return response.StatusCode, body
}
