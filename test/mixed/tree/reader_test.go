package tree_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/mixed/tree"
)

func TestAReaderWaitsForTheEndOfALine(t *testing.T) {
	var journal bytes.Buffer
	reader := tree.Reader{Journal: &journal}
	for _, step := range []struct {
		appended string
		want     []tree.Entry
	}{
		{`{"event": "began"}` + "\n" + `{"event": `, []tree.Entry{{Event: "began"}}},
		{"", []tree.Entry{}},
		{`"ended"}` + "\n", []tree.Entry{{Event: "ended"}}},
	} {
		journal.WriteString(step.appended)
		entries, err := reader.NewEntries()
		require.NoError(t, err)
		require.Equal(t, step.want, entries)
	}
}
