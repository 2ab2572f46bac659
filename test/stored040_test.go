package test

// The parts of TestStoredByReleasedVersions for the formats that 0.4.0 has added.

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/cluster"
	"yr/pkg/durable"
	"yr/test/harness"
)

// journalRecords has, for a part of a key, texts that the values of such records must have. In MessagePack, a name
// follows a byte with its length, and \xc3 is true.
var journalRecords = map[string][]string{
	"/described/": {
		"\xa6parent", "\xa8encloses\xc3", "\xa5tries\x01", "\xa8reopened\xc3", "\xa6uvloop\xc3", "\xabkey_digests",
		"if_interrupted\xa4undo", "if_interrupted\xa4keep",
	},
	"tasks/": {"yr fields 1", "_yr_unknown"},
	stepKey("times in keys of round 0 page 0"): {"\xc3"},
	stepKey("shapes of round 0 of the task"):   {"inn:Guest"},
	"/pending/":                                {"forward"},
	"/start/":                                  {""},
	"/forwarded/":                              {"inv-"},
	"/successor":                               {"inv-"},
	"/initial-events":                          {""},
	"actor-requests":                           {"inn:Guest"},
	"actors/states/":                           {"migration"},
	"actors/letters.dead/":                     {"renamed"},
	"secrets/sandboxes":                        {""},
}

// stepKey returns the end of the key under which a journal has the result of a step.
func stepKey(name string) string {
	return fmt.Sprintf("/step/%.16x", sha256.Sum256(fmt.Appendf(nil, "%d %s", len(name), name)))
}

// readJournals continues the tasks and actors of journals.py.
func readJournals(t *testing.T, version string) {
	c, dir, program := harness.New(t), t.TempDir(), filepath.Join(stored, "journals.py")
	unpack(t, "tar", "-xzf", filepath.Join(version, "journals.tar.gz"), "-C", dir)
	var records []durable.Record
	for r, err := range durable.All(t.Context(), openRecords(t, dir+"/inn.backup"), "") {
		require.NoError(t, err)
		records = append(records, r)
	}
	for key, texts := range journalRecords {
		for _, text := range texts {
			matches := func(r durable.Record) bool {
				return strings.Contains(r.Key, key) && bytes.Contains(r.Value, []byte(text))
			}
			assert.True(t, slices.ContainsFunc(records, matches), "no record %s has %q", key, text)
		}
	}

	c.Env = storedEnv(t)
	c.MustStart("-s", "values.data_dir="+quoted(dir+"/inn"), "-s", `values.node_id="inn"`)
	c.Command(storedPython(t), program, "read").MustEnd()
	resume(t, c, version, storedPython(t), program, "resume_tasks")
	resume(t, c, version, storedPython(t), program, "resume_releases", dir+"/inn/apps/default/_applications/inn/book")
}

// readDepot starts the node of depot.py in a network of its own, where its stored port is free.
func readDepot(t *testing.T, version string) {
	dir, program := t.TempDir(), filepath.Join(stored, "depot.py")
	unpack(t, "tar", "-xzf", filepath.Join(version, "depot.tar.gz"), "-C", dir)
	mustHoldFiles(t, dir, "depot/datasystem_spill_data/depot/keys")
	checkOutage(t, dir+"/depot")
	port := unpack(t, "cat", dir+"/depot/port-bus")
	unpack(t, "cp", dir+"/depot/tls/ca.crt", dir)

	c := harness.NewComputer(t, 1).Nodes[0].Cluster
	c.Env = storedEnv(t)
	c.MustStart("-c", filepath.Join(stored, "depot.toml"), "-s", "values.data_dir="+quoted(dir+"/depot"),
		"-s", "ds_worker.args.sfs_path="+quoted(dir+"/share"), "-s", `function_agent.args.custom_resources="{\"van\": 1}"`)
	require.Contains(t, c.MustYr("nodes"), "127.0.0.1:"+port)
	c.Command("curl", "-sS", "--noproxy", "*", "--cacert", dir+"/ca.crt", "https://127.0.0.1:8888/health/ready").MustEnd()
	c.Command(storedPython(t), program, "read").MustEnd()
	t.Run("a checkpoint of torch", func(t *testing.T) { readCheckpoint(t, c) })
}

// readCheckpoint reads the checkpoint of depot.py.
func readCheckpoint(t *testing.T, c *harness.Cluster) {
	tools := filepath.Join(harness.Root(), "build", "tools", "llm")
	if _, err := os.Stat(tools + "/requirements.txt"); err != nil {
		t.Skip("needs torch, which `scripts/setup.sh llm` installs")
	}
	c.For(t).Command(tools+"/bin/python", filepath.Join(stored, "depot.py"), "read_checkpoint").MustEnd()
}

// checkOutage decodes the revisions of a node's record in etcd's file, because a running node shows only the last one.
func checkOutage(t *testing.T, data string) {
	registry, err := os.ReadFile(data + "/etcd/member/snap/db")
	require.NoError(t, err)
	var unreachable cluster.NodeRecord
	for _, at := range regexp.MustCompile(`\{"v":1,"id":"annex"`).FindAllIndex(registry, -1) {
		var record cluster.NodeRecord
		require.NoError(t, json.NewDecoder(bytes.NewReader(registry[at[0]:])).Decode(&record))
		if record.Unreachable {
			unreachable = record
		}
	}
	require.EqualValues(t, 1, unreachable.Outages)
	require.Equal(t, 700*time.Second, unreachable.Timeouts.Dead)
}
