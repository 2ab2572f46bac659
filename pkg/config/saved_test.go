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

func TestWarningsNameTheLineOfAKey(t *testing.T) {
	const settings = "# a comment\n[values]\nCPU_nmu = 1\nfs = {log = {rolling_max_sizes = 4}}\n\"node_id \" = 'a'\n\n[values.crypto]\nenable = true\n"
	textfiletest.EachForm(t, settings, func(t *testing.T, path string) {
		c := load(t, Sources{File: path}).With("127.0.0.1", "values", "host_ip")
		s, err := c.Settings()
		require.NoError(t, err)
		require.Equal(t, []string{
			path + ": line 3: values.CPU_nmu means nothing; did you mean values.cpu_num?",
			path + ": line 4: values.fs.log.rolling_max_sizes means nothing; did you mean values.fs.log.rolling_max_size?",
			path + ": line 5: values.node_id  means nothing; did you mean values.node_id?",
		}, c.Misspelled())
		require.Contains(t, s.Warnings[0], path+": line 8: values.crypto.enable has no effect")
	})
	const services = "- service: a\n  knid: faas\n---\n- service: b\n  functions:\n    c:\n      runtime: python3.9\n      memroy: 1\n"
	textfiletest.EachForm(t, services, func(t *testing.T, path string) {
		_, ignored, err := ReadServices(path)
		require.NoError(t, err)
		require.Equal(t, []string{"a.knid (line 2)", "b.c.memroy (line 8)"}, ignored)
	})
}
