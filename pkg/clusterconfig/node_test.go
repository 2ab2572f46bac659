package clusterconfig_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/clusterconfig"
	"yr/pkg/config"
	"yr/pkg/yr"
)

var (
	here   = config.Groups{"backups": {"values.backup.dir": "/here"}}
	there  = config.Groups{"backups": {"values.backup.dir": "/there"}}
	actors = config.Groups{"actors": {"values.actors.attempts": "2"}}
	bucket = config.Groups{"second-level": {"ds_worker.args.obs_bucket": "keys", "ds_worker.args.obs_secret_key": "hunter2"}}
)

func master(name string, own config.Groups) clusterconfig.Node {
	return clusterconfig.Node{Name: yr.Node(name), Identity: name, Cluster: "c", IsMaster: true, Own: own}
}

func agent(own config.Groups) clusterconfig.Node {
	return clusterconfig.Node{Name: "agent", Identity: "agent", Cluster: "c", Own: own}
}

func TestWhatANodeUsesAndReports(t *testing.T) {
	restored := master("restored", nil)
	restored.Cluster = "other"
	recovering, follower := master("a", nil), master("b", nil)
	recovering.Cluster, recovering.IsRecovering, follower.Cluster = "other", true, "other"
	type nodes = []clusterconfig.Node
	for _, row := range []struct {
		name      string
		starts    nodes         // in their order
		set       config.Values // after the first start
		asked     clusterconfig.Node
		inherits  config.Groups
		lastWarns string // the last start
		reports   string
	}{
		{name: "a new master", starts: nodes{master("a", here), master("b", nil)}, asked: master("b", nil), inherits: here},
		{name: "an agent", starts: nodes{master("a", actors), master("b", here)}, asked: agent(there), inherits: actors},
		{name: "an agent stores nothing", starts: nodes{agent(actors)}, asked: master("a", nil)},
		{name: "equal masters", starts: nodes{master("a", here), master("b", here)}, asked: master("a", here)},
		{
			name: "different masters", starts: nodes{master("a", here), master("b", there)}, asked: master("a", here),
			lastWarns: "has changed the cluster's settings of backups in values.backup.dir", reports: "stored by master b",
		},
		{
			name: "the command outlasts a start", starts: nodes{master("a", here), master("a", here)},
			set: there["backups"], asked: master("a", here), inherits: there, reports: "is ignored",
		},
		{name: "backups outlast their flag", starts: nodes{master("a", here), master("a", nil)}, asked: master("a", nil), inherits: here},
		{
			name: "other groups end with their flag", starts: nodes{master("a", actors), master("b", actors), master("a", nil)},
			asked: master("b", actors), lastWarns: "values.actors.attempts=2", reports: "which the cluster no longer has",
		},
		{
			name: "a restored cluster", starts: nodes{master("a", here), master("b", bucket), restored}, asked: restored,
			inherits: here, lastWarns: "obs_bucket=keys ds_worker.args.obs_secret_key=(hidden)",
		},
		{
			name: "a recovered cluster", starts: nodes{master("a", bucket), master("b", bucket), recovering, follower},
			asked: follower, inherits: bucket,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			record := clusterconfig.Record{Groups: map[string]clusterconfig.Stored{}}
			var warnings []string
			for i, n := range row.starts {
				if warnings = n.Contribute(record); i == 0 {
					require.NoError(t, record.Set(row.set, "c"))
				}
			}
			inherited := row.asked.Inherited(record)
			require.Equal(t, fmt.Sprint(row.inherits), fmt.Sprint(inherited))
			hasOnly(t, warnings, row.lastWarns)
			hasOnly(t, row.asked.Disagreements(inherited, record), row.reports)
		})
	}
}

func hasOnly[T any](t *testing.T, list []T, text string) {
	t.Helper()
	require.Len(t, list, min(len(text), 1))
	require.Contains(t, fmt.Sprint(list), text)
}

func TestARunningNodeTakesLiveChangesAndReportsTheOthers(t *testing.T) {
	record, n := clusterconfig.Record{Groups: map[string]clusterconfig.Stored{}}, master("a", nil)
	require.NoError(t, record.Set(config.Values{"values.backup.dir": "/here", "values.actors.attempts": "2"}, "c"))
	inherited := n.Refresh(nil, record)
	require.Equal(t, here, inherited)
	hasOnly(t, n.Disagreements(inherited, record), "have changed in values.actors.attempts since this node started")

	require.ErrorContains(t, record.Reset("backup"), "the stored ones are [actors, backups]")
	for _, name := range []string{"backups", "actors", "actors"} {
		require.NoError(t, record.Reset(name))
	}
	require.Empty(t, n.Refresh(inherited, record))
	require.Empty(t, n.Disagreements(nil, record))
}
