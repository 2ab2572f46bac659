package logs_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/logs"
)

func TestBytesBoundsWhatIsReadOfAHugeLog(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "runtime-w1.out", "")
	require.NoError(t, os.Truncate(filepath.Join(dir, "runtime-w1.out"), 10<<30))
	write(t, dir, "runtime-w1.out", "one long line\nlast\n")
	r := logs.Reader{Dir: dir}
	require.Equal(t, "line\nlast\n", read(t, r, logs.Request{Worker: "w1", Tail: -1, Bytes: 10}))
	require.Equal(t, "line\nlast\n", read(t, r, logs.Request{Worker: "w1", Tail: 100, Bytes: 10}))
	require.Equal(t, "last\n", read(t, r, logs.Request{Worker: "w1", Tail: 1, Bytes: 10}))
}
