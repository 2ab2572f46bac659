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

// replacedDuringListings returns a level with a key that another node replaces during the first listings of the key's
// directory. Such a listing misses both the old and the new version, as POSIX allows.
func replacedDuringListings(t *testing.T, k Key, listings int) Level {
	dir := t.TempDir()
	writer, err := directoryLevel(dir)
	require.NoError(t, err)
	version := uint64(1)
	replace := func() {
		version++
		put(t, writer, k, version, "value")
		require.NoError(t, writer.Close(t.Context())) // waits until the earlier version is removed
	}
	replace()
	return newVersions(&directory{path: filepath.Join(dir, firstArea), readDir: func(path string) ([]os.DirEntry, error) {
		if listings--; listings < 0 {
			return os.ReadDir(path)
		}
		replace()
		return nil, nil
	}})
}

func TestAKeyThatIsReplacedDuringAListingIsFound(t *testing.T) {
	k := key("k")
	for _, listings := range []int{1, 2, 3, 10} {
		reads(t, replacedDuringListings(t, k, listings), k, 0, "value")
		all, err := found(t, replacedDuringListings(t, k, listings), k.Slot)
		require.NoError(t, err)
		require.Contains(t, all, k.Name)
	}
}

func TestAKeyThatIsReplacedDuringEveryListingIsAnErrorAndNotAbsent(t *testing.T) {
	k := key("k")
	_, _, err := get(t, replacedDuringListings(t, k, 2*mostTries), k, 0)
	require.ErrorContains(t, err, errKeepsChanging.Error())
}

func TestAKeyWhoseFirstVersionIsBeingWrittenIsAbsent(t *testing.T) {
	l, err := directoryLevel(t.TempDir())
	require.NoError(t, err)
	staged, err := l.Stage(t.Context(), key("k"), 5, strings.NewReader("value"))
	require.NoError(t, err)
	defer staged.Discard()
	_, _, err = get(t, l, key("k"), 0)
	require.Equal(t, yr.ObjectNotFound, yr.CodeOf(err), "%v", err)
}

func TestAListingThatEndsWithARemovedVersionIsRepeated(t *testing.T) {
	dir, k := t.TempDir(), key("k")
	writer, err := directoryLevel(dir)
	require.NoError(t, err)
	put(t, writer, k, 1, "old")
	outdated, err := os.ReadDir(filepath.Join(dir, firstArea, slotName(k.Slot), fold(k.Name)))
	require.NoError(t, err)
	put(t, writer, k, 3, "new")
	require.NoError(t, writer.Close(t.Context()))
	outdatedFor := func(listings int) Level {
		return newVersions(&directory{path: filepath.Join(dir, firstArea), readDir: func(path string) ([]os.DirEntry, error) {
			if listings--; listings < 0 {
				return os.ReadDir(path)
			}
			return outdated, nil
		}})
	}
	reads(t, outdatedFor(mostTries-1), k, 2, "new")
	_, _, err = get(t, outdatedFor(mostTries), k, 2)
	require.ErrorContains(t, err, errKeepsChanging.Error())
	require.NotEqual(t, yr.ObjectNotFound, yr.CodeOf(err))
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
