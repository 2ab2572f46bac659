package test

// The parts of TestStoredByReleasedVersions for the formats that 0.5.0 has added.

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/edition"
	"yr/pkg/secrets"
	"yr/pkg/yr"
	"yr/test/harness"
	"yr/workloads/appspec"
)

var (
	marketProgram = filepath.Join(stored, "market.py")
	javaRuntime   = filepath.Join(harness.Root(), "build", "java", "yr-runtime-1.0.0.jar")
)

// marketRecords has patterns of records that the backup must hold. Each matches a key, a space and the value.
var marketRecords = []string{
	`^charges/jobs/farm/`, `^charges/packages/farm/`, `^agent/prefixes/.*"farm"`, `^streams/takeovers`,
	`^credentials/revoked/\w+ annex`, `^secrets/tokens`, `^secrets/key .*"former"`, `^tokens/valid/.*"signer"`,
	`^services/once/locks/`, `^keys/heads/.*claim-0`,
	`^tasks/p/\w+/schedule/.*sweep.*overlap`, `^tasks/p/\w+/ended/`, `^tasks/p/\w+/used/`, `^tasks/schedules/booth \x02$`,
	`^tasks/holds/`, `^tasks/holders/`, `^tasks/uploads/`, `^tasks/tallies/.*swept`, `^tasks/x/.*/reader/`,
	`^tasks/x/.*"enums"`, `^tasks/x/.*/described/.*rows.*changes_only_rows`,
}

// readMarket reads the data directory of market.py, and continues its work.
func readMarket(t *testing.T, version string) {
	dir := t.TempDir()
	unpack(t, "tar", "-xzf", filepath.Join(version, "market.tar.gz"), "-C", dir)
	require.Contains(t, unpack(t, "cat", dir+"/market/version"), `"format":3`)
	mustHoldFiles(t, dir, "market/keyring", "market/tenants/farm/lent.json")
	c := startMarket(t, dir, dir+"/market")
	book := dir + "/market/apps/default/_applications/booth/book"
	c.Command(storedPython(t), marketProgram, "read", book).MustEnd()
	resume(t, c, version, storedPython(t), marketProgram, "resume")
	t.Run("an instance of Java", func(t *testing.T) {
		if _, err := os.Stat(javaRuntime); err != nil {
			t.Skip("needs the Java SDK, which `make java` builds")
		}
		c.For(t).Command(storedPython(t), marketProgram, "read_java").MustEnd()
	})
	t.Run("a checkpoint of torch", func(t *testing.T) { readCheckpoint(t, c) })
}

// readLasting starts a cluster from each form of the backup of market.py.
func readLasting(t *testing.T, version string) {
	dir := t.TempDir()
	unpack(t, "tar", "-xzf", filepath.Join(version, "lasting.tar.gz"), "-C", dir)
	unpack(t, "tar", "-xzf", filepath.Join(version, "market.tar.gz"), "-C", dir, "market/token")
	checkMarketRecords(t, dir+"/market.backup", dir+"/market/token")
	incremental, err := filepath.Glob(dir + "/backups/*.tar")
	require.NoError(t, err)
	require.Len(t, incremental, 1)
	mustHoldFiles(t, dir, "unstarted/restored/lasting")

	for data, backup := range map[string]string{"file": dir + "/market.backup", "folder": incremental[0], "unstarted": ""} {
		t.Run(data, func(t *testing.T) {
			if backup != "" {
				harness.New(t).MustYr("restore", backup, "-s", "values.data_dir="+quoted(dir+"/"+data))
			}
			c := startMarket(t, dir, dir+"/"+data, "--token-file", dir+"/market/token")
			c.Command(storedPython(t), marketProgram, "read_lasting").MustEnd()
			if data == "file" { // only a backup has a record for each schedule, because a stop combines them
				resume(t, c, version, storedPython(t), marketProgram, "resume")
			}
		})
	}
}

// startMarket starts the node of market.py in a network of its own, with today's builds of the instances' programs.
func startMarket(t *testing.T, dir, data string, args ...string) *harness.Cluster {
	c, unshare := harness.NewComputer(t, 1).Nodes[0].Cluster, harness.Unshare(t, "--mount")
	c.Edition = "" // the cluster and its work have theirs stored
	c.Env = append(storedEnv(t), "PIP_FIND_LINKS="+dir+"/wheels", "YR_JAVA_RUNTIME="+javaRuntime)
	const script = `mount -t tmpfs none /srv; mkdir /srv/bin; ln -s "$0" /srv/bin/stall; exec yr start --master "$@"`
	start := []string{
		"sh", "-ec", script, harness.Build(t, "yr/testdata/stored/stall"), "--log-dir-prefix", c.Prefix,
		"-c", filepath.Join(stored, "market.toml"), "-s", "values.data_dir=" + quoted(data),
		"-s", "values.cpu_num=8000", "-s", "values.memory_num=8192",
	}
	c.Command(slices.Concat(unshare, start, args)...).MustEnd()
	c.Attach()
	return c
}

// checkMarketRecords makes sure that a backup holds what the test is about. It also decodes the records that a node
// would not show, or would hide because of their age.
func checkMarketRecords(t *testing.T, backup, tokenFile string) {
	records := openRecords(t, backup)
	var lines []string
	for r, err := range durable.All(t.Context(), records, "") {
		require.NoError(t, err)
		lines = append(lines, r.Key+" "+string(r.Value))
	}
	for _, pattern := range marketRecords {
		assert.True(t, slices.ContainsFunc(lines, regexp.MustCompile("(?s)"+pattern).MatchString), "no record %s", pattern)
	}

	token := strings.TrimSpace(unpack(t, "cat", tokenFile))
	decrypted := secrets.New(secrets.Options{Records: records, Token: token, KeyFile: t.TempDir() + "/key"})
	require.NoError(t, decrypted.Open(t.Context()))
	defer decrypted.Close(t.Context())
	decode := func(key string, into any) {
		r, _, err := decrypted.Get(t.Context(), key)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(r.Value, into), key)
	}

	var met []edition.Encounter
	decode("old-rules/default", &met)
	require.Len(t, met, 1)
	assert.Equal(t, []string{"0.4", "strict-tasks"}, []string{string(met[0].Edition), string(met[0].Rule)})

	var attempts []appspec.Attempt
	decode("applications/data/attempts/default/grocer", &attempts)
	assert.True(t, slices.ContainsFunc(attempts, func(a appspec.Attempt) bool {
		return a.Number == 2 && a.Refusal != "" && strings.Contains(a.Output, "the shelf has 5 holes")
	}), attempts)

	var crier, web yr.Function
	decode("functions/default/0@booth@crier/latest", &crier)
	decode("functions/default/0@booth@web/latest", &web)
	assert.True(t, crier.Service.Once)
	assert.Equal(t, new(false), web.Service.Buffer)
}
