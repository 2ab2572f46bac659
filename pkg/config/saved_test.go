package config

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/textfile/textfiletest"
)

func TestFilesAsWindowsSavesThem(t *testing.T) {
	textfiletest.EachForm(t, "[values]\nnode_id = 'a'\n", func(t *testing.T, path string) {
		require.Equal(t, "a", load(t, Sources{File: path}).text("values", "node_id"))
	})
	textfiletest.EachForm(t, `{"quotas": {"shop": {"max_cpu": 5}}}`+"\n", func(t *testing.T, path string) {
		r := reader{c: load(t, Sources{Set: []string{"function_master.args.quota_config_file=" + strconv.Quote(path)}})}
		require.Len(t, r.tenants().Quotas, 1)
	})
	textfiletest.EachForm(t, "- service: a\n  functions:\n    b:\n      runtime: python3.9\n      description: größe\n", func(t *testing.T, path string) {
		functions, _, err := ReadServices(path)
		require.NoError(t, err)
		require.Equal(t, "größe", functions[0].Description)
	})
}
