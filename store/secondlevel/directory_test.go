package secondlevel

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness/fault"
)

// A node may have died at any step of a write or a deletion.
func TestWhatCrashesLeaveInADirectoryGoes(t *testing.T) {
	dir := t.TempDir()
	l, err := directoryLevel(dir)
	require.NoError(t, err)
	k := Key{5, "k"}
	put(t, l, k, 2, "value")
	of := func(name string) string { return filepath.Join(dir, "datasystem", "005", name) }
	earlier, err := os.ReadFile(of("k/0000000000000002"))
	require.NoError(t, err)
	require.NoError(t, l.Close(t.Context())) // it tidies up by itself meanwhile
	leave := func(name string, age time.Duration) {
		require.NoError(t, os.WriteFile(of(name), earlier[:len(earlier)/2], 0o600))
		at := time.Now().Add(-age)
		require.NoError(t, os.Chtimes(of(name), at, at))
	}
	leave("k/0000000000000001", 0)               // replaced, and not yet removed
	leave("k/.0123", 2*staleAfter)               // torn
	leave("k/.4567", time.Minute)                // perhaps somebody is writing it
	require.NoError(t, os.Mkdir(of("j"), 0o700)) // made for a file that never came
	l, err = directoryLevel(dir)
	require.NoError(t, err)
	all, err := found(t, l, 5)
	require.NoError(t, err)
	require.Len(t, all, 1)
	reads(t, l, k, 0, "value")
	left, err := filepath.Glob(of("*/*"))
	require.NoError(t, err)
	require.Equal(t, []string{of("k/.4567"), of("k/0000000000000002")}, left)
	require.NoDirExists(t, of("j"))
	require.NoError(t, l.Close(t.Context()))
}

func TestAFullDirectorySaysSoAndKeepsWhatItHas(t *testing.T) {
	dir := t.TempDir()
	disk, err := fault.Mount(dir, 1<<20)
	if errors.Is(err, syscall.EPERM) {
		t.Skip(err)
	}
	require.NoError(t, err)
	defer func() { require.NoError(t, disk.Unmount()) }()
	l, err := directoryLevel(dir)
	require.NoError(t, err)
	put(t, l, key("k"), 1, "value")
	require.NoError(t, disk.Fill())
	err = l.Put(t.Context(), key("k"), Meta{Version: 2, Size: 9000}, strings.NewReader(strings.Repeat("v", 9000)))
	require.Equal(t, yr.DiskFull, yr.CodeOf(err), "%v", err)
	reads(t, l, key("k"), 0, "value")
	require.NoError(t, disk.Free())
	put(t, l, key("k"), 2, "later")
	reads(t, l, key("k"), 0, "later")
	require.NoError(t, l.Close(t.Context()))
	left, err := filepath.Glob(filepath.Join(dir, "datasystem", "*", "*", "*"))
	require.NoError(t, err)
	require.Len(t, left, 1)
}

func TestAWriteThatCannotBeSyncedFails(t *testing.T) {
	if _, err := exec.LookPath("strace"); err != nil {
		t.Skip(err)
	}
	l, err := directoryLevel(t.TempDir())
	require.NoError(t, err)
	put(t, l, key("k"), 1, "value")
	stop, err := fault.FailSync(os.Getpid())
	require.NoError(t, err)
	err = l.Put(t.Context(), key("k"), Meta{Version: 2, Size: 5}, strings.NewReader("later"))
	stop()
	require.Equal(t, yr.DiskFailed, yr.CodeOf(err), "%v", err)
	reads(t, l, key("k"), 0, "value")
	require.NoError(t, l.Close(t.Context()))
}
