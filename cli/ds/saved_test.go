package ds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/textfile/textfiletest"
)

func TestFilesAsWindowsSavesThem(t *testing.T) {
	textfiletest.EachForm(t, `{"log_dir": {"value": "logs"}}`+"\n", func(t *testing.T, path string) {
		settings, err := ReadConfig(path)
		require.NoError(t, err)
		require.Equal(t, []Setting{{"log_dir", "logs"}}, settings)
	})
	textfiletest.EachForm(t, `{"worker_nodes": ["127.0.0.1"], "worker_config_path": "worker.json"}`+"\n", func(t *testing.T, path string) {
		m, err := ReadMachines(path)
		require.NoError(t, err)
		require.Equal(t, []string{"127.0.0.1"}, m.Nodes)
	})
}
