package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/disk"
)

func TestARunOfAnOlderReleaseIsNoDamage(t *testing.T) {
	dir := t.TempDir()
	// run starts and stops etcd as a release that does not know some files.
	run := func(unknown ...string) {
		aside := t.TempDir()
		for _, name := range unknown {
			require.NoError(t, os.Rename(filepath.Join(dir, name), filepath.Join(aside, name)))
		}
		m := NewMember(MemberOptions{Dir: dir, Fsync: true})
		require.NoError(t, m.Open(t.Context()))
		require.NoError(t, m.Close(t.Context()))
		for _, name := range unknown {
			require.NoError(t, os.Rename(filepath.Join(aside, name), filepath.Join(dir, name)))
		}
	}
	run()
	run(checksumsFile, lastStopFile) // 0.1.0
	run()

	run(lastStopFile) // 0.2.0, whose checksums count
	logs, err := filepath.Glob(filepath.Join(dir, "member/wal/*.wal"))
	require.NoError(t, err)
	require.NoError(t, os.Truncate(logs[0], 100))
	require.ErrorIs(t, verifyChecksums(dir), disk.ErrDamaged)
}
