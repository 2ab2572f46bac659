package edition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestAnUnknownEditionNamesTheKnownOnes(t *testing.T) {
	for _, name := range []string{"0.3", "0.50", "0.5.0", "latest", "9.9"} {
		t.Setenv(Variable, name)
		_, err := FromEnvironment()
		require.Equal(t, yr.ParamInvalid, yr.CodeOf(err))
		require.ErrorContains(t, err, "name one of 0.4, 0.5")
	}
}

func TestNoLineMeansTheOldDefaults(t *testing.T) {
	for _, change := range table {
		require.False(t, Edition("").Has(change.Rule), change.Rule)
		require.False(t, Edition("0.4").Has(change.Rule), change.Rule)
		require.True(t, Newest.Has(change.Rule), change.Rule)
	}
}

func TestRaisingAClusterChangesOnlyItsOwnRules(t *testing.T) {
	var rules []Rule
	for _, change := range Changes("", "0.5", Cluster) {
		rules = append(rules, change.Rule)
	}
	require.Equal(t, []Rule{
		"tls", "local-token", "bucket-https", "own-new-dirs",
		"tenant-identity", "tenant-files", "tenant-hosts", "tenant-shares", "node-credentials", "unused-names",
	}, rules)
	require.Empty(t, Changes(Newest, Newest, Program))
}
