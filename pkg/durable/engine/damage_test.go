package engine

import (
	"bytes"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/stretchr/testify/require"

	"yr/pkg/disk"
	"yr/pkg/durable"
)

const smallSegment = 4096

// filledVoter returns the directory of a closed voter with every kind of file, and the values in it.
func filledVoter(t *testing.T) (dir string, values map[string][]byte) {
	t.Helper()
	dir, values = t.TempDir(), map[string][]byte{}
	g := openLone(t, Options{Dir: dir, segment: smallSegment})
	for i := range 60 {
		key, value := fmt.Sprint("account-", i%40), fmt.Appendf(nil, "balance %d %0100d", 1000+i, i)
		if i == 25 {
			value = bytes.Repeat([]byte("l"), durable.MaxInline+1)
		}
		must(durable.Put(t.Context(), g, key, value))
		values[key] = value
		switch i {
		case 20:
			require.NoError(t, g.takeSnapshot())
		case 30:
			require.NoError(t, g.fsm.flush())
		}
	}
	require.NoError(t, g.Close(t.Context()))
	return dir, values
}

func TestDamageAnywhereGivesTheRightValueOrAnError(t *testing.T) {
	t.Parallel()
	original, values := filledVoter(t)
	trials := 6
	if os.Getenv("YR_LONG") != "" {
		trials = 300
	}
	random, refused := rand.New(rand.NewPCG(1, 2)), 0
	err := fs.WalkDir(os.DirFS(original), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		whole := must(os.ReadFile(filepath.Join(original, name)))
		used := len(bytes.TrimRight(whole, "\x00"))
		for trial := 0; trial < trials && used > 0; trial++ {
			dir, at := t.TempDir(), random.IntN(used)
			require.NoError(t, os.CopyFS(dir, os.DirFS(original)))
			path, damaged, how := filepath.Join(dir, name), bytes.Clone(whole), "flipped"
			switch {
			case trial == 0:
				damaged, how = nil, "emptied"
			case trial%3 == 1:
				damaged, how = damaged[:at], "cut"
			default:
				damaged[at] ^= 1 << random.IntN(8)
			}
			require.NoError(t, os.WriteFile(path, damaged, 0o600))
			if !checkDamaged(t, dir, values, fmt.Sprintf("%s %s at %d", name, how, at)) {
				refused++
			}
			require.NoError(t, os.RemoveAll(dir))
		}
		return nil
	})
	require.NoError(t, err)
	require.Positive(t, refused)
}

// checkDamaged reports whether the voter opened. If it did, each read gives the right value or an error.
func checkDamaged(t *testing.T, dir string, values map[string][]byte, what string) bool {
	t.Helper()
	g := New(Options{Dir: dir, Node: "n1", Bootstrap: true, segment: smallSegment})
	if err := g.Open(t.Context()); err != nil {
		var damage *disk.DamageError
		require.ErrorAs(t, err, &damage, what)
		name, _, _ := strings.Cut(what, " ")
		require.Contains(t, filepath.Join(dir, name), damage.Path, "%s: the error names the file or its directory", what)
		return false
	}
	defer func() { require.NoError(t, g.Close(t.Context())) }()
	for key, want := range values {
		r, _, err := g.Get(t.Context(), key)
		if err != nil {
			require.ErrorIs(t, err, durable.ErrCorrupt, what)
			continue
		}
		require.True(t, bytes.Equal(want, r.Value), "%s: %s has another value", what, key)
	}
	return true
}

func TestAMissingPartIsDamage(t *testing.T) {
	t.Parallel()
	original, _ := filledVoter(t)
	for _, pattern := range []string{"log", "log/*.wal", "log/" + logStateFile, "tables/*.sst", "snapshots/*/tables/*.sst"} {
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(dir, os.DirFS(original)))
		matches := must(filepath.Glob(filepath.Join(dir, pattern)))
		require.NoError(t, os.RemoveAll(matches[len(matches)-1]))
		require.ErrorIs(t, New(Options{Dir: dir, Node: "n1", Bootstrap: true}).Open(t.Context()), disk.ErrDamaged, pattern)
	}
}

// crashedLog returns the directory and the segment of a log with three batches, as a crash leaves them after idle.
func crashedLog(t *testing.T, idle time.Duration) (dir, segment string) {
	t.Helper()
	running, dir := t.TempDir(), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		log := must(openLog(running, walfs.New(), smallSegment, hclog.NewNullLogger()))
		for i, text := range []string{"first", "second", "third"} {
			require.NoError(t, log.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 1, Data: []byte(text)}))
		}
		time.Sleep(idle)
		synctest.Wait()
		require.NoError(t, os.CopyFS(dir, os.DirFS(running)))
		require.NoError(t, log.Close())
	})
	return dir, must(filepath.Glob(filepath.Join(dir, "*.wal")))[0]
}

func flipText(t *testing.T, path, text string) {
	t.Helper()
	contents := must(os.ReadFile(path))
	contents[bytes.Index(contents, []byte(text))] ^= 8
	require.NoError(t, os.WriteFile(path, contents, 0o600))
}

func TestATornWriteIsToldFromLostEntries(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, flipped string
		idle          time.Duration
		damaged       bool
	}{
		{"the last batch, just before the crash", "third", 0, false},
		{"a batch that another follows", "second", 0, true},
		{"the last batch, a second before the crash", "third", noteSyncedAfter, true},
	} {
		dir, segment := crashedLog(t, c.idle)
		flipText(t, segment, c.flipped)
		log, err := openLog(dir, walfs.New(), smallSegment, hclog.NewNullLogger())
		if c.damaged {
			require.ErrorContains(t, err, segment+" is damaged", c.name)
			continue
		}
		require.NoError(t, err, c.name)
		require.Equal(t, uint64(2), must(log.LastIndex()), c.name)
		require.NoError(t, log.Close())
	}
}

func TestEntriesThatRaftRemovedAreNotMissed(t *testing.T) {
	t.Parallel()
	dir, _ := crashedLog(t, noteSyncedAfter)
	for _, last := range []uint64{3, 2, 1} {
		log := must(openLog(dir, walfs.New(), smallSegment, hclog.NewNullLogger()))
		require.Equal(t, last, must(log.LastIndex()))
		require.NoError(t, log.DeleteRange(last, last))
		require.NoError(t, log.Close())
	}
	require.NoError(t, must(openLog(dir, walfs.New(), smallSegment, hclog.NewNullLogger())).Close())
}

func TestAnEntryThatIsDamagedWhileTheLogIsOpenStopsTheVoter(t *testing.T) {
	t.Parallel()
	dir, segment := crashedLog(t, 0)
	log := must(openLog(dir, walfs.New(), smallSegment, hclog.NewNullLogger()))
	defer func() { require.NoError(t, log.Close()) }()
	var failure error
	log.failed = func(err error) { failure = err }
	flipText(t, segment, "second")
	var entry raft.Log
	require.NoError(t, log.GetLog(1, &entry))
	require.Empty(t, entry.Extensions)
	require.ErrorIs(t, log.GetLog(2, &entry), disk.ErrDamaged)
	require.ErrorIs(t, failure, disk.ErrDamaged)
}

func TestADamagedSnapshotIsNotSent(t *testing.T) {
	t.Parallel()
	dir, _ := filledVoter(t)
	g := openLone(t, Options{Dir: dir})
	flipText(t, must(filepath.Glob(filepath.Join(dir, "snapshots/*/tables/OPTIONS-*")))[0], "Version")
	_, _, err := g.snapshots.Open(must(g.snapshots.List())[0].ID)
	require.ErrorIs(t, err, disk.ErrDamaged)
	require.ErrorContains(t, g.Err(), "OPTIONS")
}
