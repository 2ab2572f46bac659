package gateway_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway"
	"yr/gateway/api"
	"yr/gateway/logs"
	"yr/gateway/nodeclient"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// aJob has workers on the nodes that a test names.
type aJob struct {
	nodes []yr.Node
	over  *atomic.Bool
}

func (j aJob) Nodes() []yr.Node { return j.nodes }
func (j aJob) Over() bool       { return j.over.Load() }

// A driver asks its own node for what its job prints everywhere. n1 knows that n2 works for the job, and only
// n2 knows that n3 does.
func TestTheOutputOfAJobComesFromAllNodes(t *testing.T) {
	over := &atomic.Bool{}
	nodes, _ := severalWith(t, func(i int, o *gateway.Options) {
		job := aJob{over: over}
		if i < 2 {
			job.nodes = []yr.Node{[]yr.Node{"n2", "n3"}[i]}
		}
		o.Jobs = func(id yr.Job) (api.Job, bool) { return job, id == "j/1" }
	})
	say := func(i int, worker, text string) {
		// The worker counts as ended, so its output must be whole before it is listed.
		require.NoError(t, os.WriteFile(filepath.Join(nodes[i].logs, "runtime-"+worker+".out"), []byte(text), 0o600))
		require.NoError(t, session.AddToRoll(nodes[i].logs, "j/1", session.RollEntry{Worker: worker, PID: i}))
	}
	say(0, "w1", "one\n")
	say(1, "w2", "two\n")
	say(2, "w3", "three\n")

	ask := func(cursors map[yr.Node]logs.Cursor) (func() (logs.Sweep, string, error), func()) {
		body, err := json.Marshal(cursors)
		require.NoError(t, err)
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+nodes[0].host+"/yr/v1/output/j%2F1", bytes.NewReader(body))
		require.NoError(t, err)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(t, err)
		require.Equal(t, 200, resp.StatusCode)
		from := bufio.NewReader(resp.Body)
		return func() (s logs.Sweep, text string, err error) {
			header, err := from.ReadBytes('\n')
			if err != nil {
				return s, "", err
			}
			require.NoError(t, json.Unmarshal(header, &s))
			for _, piece := range s.Pieces {
				part := make([]byte, piece.Size)
				_, err = io.ReadFull(from, part)
				require.NoError(t, err)
				text += string(part)
			}
			return s, text, nil
		}, func() { _ = resp.Body.Close() }
	}

	next, hangUp := ask(nil)
	cursors, got := map[yr.Node]logs.Cursor{}, map[yr.Node]string{}
	for len(got) < 3 {
		s, text, err := next()
		require.NoError(t, err)
		cursors[s.Node] = s.Cursor
		if text != "" {
			got[s.Node] += text
		}
	}
	require.Equal(t, map[yr.Node]string{"n1": "one\n", "n2": "two\n", "n3": "three\n"}, got)
	hangUp()

	say(2, "w4", "four\n")
	next, hangUp = ask(cursors)
	defer hangUp()
	for {
		s, text, err := next()
		require.NoError(t, err)
		if text != "" {
			require.Equal(t, yr.Node("n3"), s.Node)
			require.Equal(t, "four\n", text, "it goes on where the cursors say")
			break
		}
	}
	say(1, "w5", "five\n")
	over.Store(true)
	rest := ""
	for {
		_, text, err := next()
		if err != nil {
			require.ErrorIs(t, err, io.EOF, "the answer ends when the job is over")
			break
		}
		rest += text
	}
	require.Equal(t, "five\n", rest, "and not before everything was sent")
}

// lateMembers fails its first requests, as a daemon does that has restarted and not yet found the leader.
type lateMembers struct {
	*members
	requests atomic.Int32
}

func (m *lateMembers) Nodes(ctx context.Context) ([]yr.NodeView, error) {
	if m.requests.Add(1) <= 2 {
		return nil, errors.New("no leader")
	}
	return m.members.Nodes(ctx)
}

func TestTheLastOutputOfAJobWaitsForTheListOfNodes(t *testing.T) {
	nodes, _ := severalWith(t, func(_ int, o *gateway.Options) { o.Cluster = &lateMembers{members: o.Cluster.(*members)} })
	require.NoError(t, session.AddToRoll(nodes[1].logs, "j", session.RollEntry{Worker: "w"}))
	require.NoError(t, os.WriteFile(filepath.Join(nodes[1].logs, "runtime-w.out"), []byte("last line\n"), 0o600))
	resp, err := nodeclient.NewPool(nil, token).At(nodes[0].host).Send(t.Context(), http.MethodPost, "/yr/v1/output/j", nil, []byte(`{"n2":null}`))
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Contains(t, string(text), "last line\n")
}
