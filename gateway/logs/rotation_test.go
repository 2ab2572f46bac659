package logs_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/logs"
	"yr/pkg/logfile"
	"yr/pkg/session"
)

func TestReadersFollowALogOverItsRotations(t *testing.T) {
	const size = 64 << 10
	dir := t.TempDir()
	r := logs.Reader{Dir: dir, Alive: func(string) bool { return true }}
	require.NoError(t, session.AddToRoll(dir, "job", session.RollEntry{Worker: "w"}))
	lines := 0
	printAndRotate := func(bytes int) string {
		var text strings.Builder
		for ; text.Len() < bytes; lines++ {
			fmt.Fprintf(&text, "line %d\n", lines)
		}
		write(t, dir, "runtime-w.out", text.String())
		require.NoError(t, logfile.Rotate(filepath.Join(dir, "runtime-w.out"), logfile.Limits{Size: size, Files: 4}))
		return text.String()
	}
	var at logs.Cursor
	sweep := func() (all string) {
		for {
			_, text, err := r.Sweep("job", &at)
			require.NoError(t, err)
			if len(text) == 0 {
				return all
			}
			all += string(text)
		}
	}
	copyTail := func(tail int) string {
		var out strings.Builder
		require.NoError(t, r.Copy(t.Context(), &out, logs.Request{Worker: "w", Tail: tail}, func() {}))
		return out.String()
	}

	first := printAndRotate(100)
	require.Equal(t, first, sweep())
	second := printAndRotate(2 * size)
	require.True(t, second == sweep(), "a driver gets each line once")
	require.True(t, first+second == copyTail(-1), "`yr logs` has the archives too")
	require.True(t, second == copyTail(strings.Count(second, "\n")), "and its tail reaches into them")

	printAndRotate(10 * size)
	late := sweep()
	require.Contains(t, late[:100], "bytes of output are missing here")
	require.True(t, strings.HasSuffix(late, fmt.Sprintf("line %d\n", lines-1)))
}
