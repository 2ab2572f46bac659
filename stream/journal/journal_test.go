package journal

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/space"
	"yr/pkg/yr"
	"yr/stream"
)

var jobs = stream.Key{Tenant: "t", Name: "jobs"}

// testDisk is a journal in a directory of its own, and what it said.
type testDisk struct {
	*testing.T
	dir string
	j   *Journal

	mu     sync.Mutex
	moved  sync.Cond
	synced uint64
	err    error
}

func newDisk(t *testing.T, dir string) *testDisk {
	d := &testDisk{T: t, dir: dir}
	d.moved.L = &d.mu
	d.j = New(Options{Dir: dir, Synced: func(_ stream.Key, last uint64, err error) {
		d.mu.Lock()
		if d.err = err; err == nil {
			d.synced = last
		}
		d.mu.Unlock()
		d.moved.Broadcast()
	}})
	return d
}

// open begins to write, to a stream that is known.
func (d *testDisk) open() {
	require.NoError(d, d.j.Open(d.Context()))
	d.j.Note(jobs, []byte("state"), 0)
}

func (d *testDisk) append(first uint64, elements ...string) {
	for i, e := range elements {
		d.j.Append(jobs, stream.Record{First: first + uint64(i), Count: 1, Body: []byte(e)})
	}
}

// await waits until an element is on disk, or for an error.
func (d *testDisk) await(id uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.synced < id && d.err == nil {
		d.moved.Wait()
	}
	return d.err
}

func (d *testDisk) close() { require.NoError(d, d.j.Close(d.Context())) }

// load says what another daemon finds.
func load(t *testing.T, dir string) (state string, found []string) {
	t.Helper()
	err := newDisk(t, dir).j.Load(func(b []byte) (stream.Key, bool) {
		state = string(b)
		return jobs, b != nil
	}, func(_ stream.Key, r stream.Record) {
		body := string(r.Body)
		if r.Body == nil {
			body = "broken"
		}
		found = append(found, fmt.Sprintf("%d:%s", r.First, body))
	})
	require.NoError(t, err)
	return state, found
}

// onlyFile is the one file that a stream has.
func onlyFile(t *testing.T, dir string) string {
	files, err := filepath.Glob(filepath.Join(dir, "*", "*.log"))
	require.NoError(t, err)
	require.Len(t, files, 1)
	return files[0]
}

func TestWhatIsSyncedIsFoundAgain(t *testing.T) {
	dir := t.TempDir()
	d := newDisk(t, dir)
	d.open()
	d.append(1, "a", "b")
	require.NoError(t, d.await(2))
	d.append(3, "c")
	d.j.Note(jobs, []byte("newer"), 1)
	d.close()
	state, found := load(t, dir)
	require.Equal(t, "newer", state)
	require.Equal(t, []string{"1:a", "2:b", "3:c"}, found)
}

func TestAFlippedBitCostsNothingButItsRecord(t *testing.T) {
	dir := t.TempDir()
	d := newDisk(t, dir)
	d.open()
	d.append(1, "aaaa", "bbbb", "cccc")
	d.close()
	whole, err := os.ReadFile(onlyFile(t, dir))
	require.NoError(t, err)
	for bit := range 8 * len(whole) {
		damaged := append([]byte(nil), whole...)
		damaged[bit/8] ^= 1 << (bit % 8)
		require.NoError(t, os.WriteFile(onlyFile(t, dir), damaged, 0o600))
		state, found := load(t, dir)
		require.Equal(t, "state", state)
		intact := 0
		for _, f := range found {
			if f == "1:aaaa" || f == "2:bbbb" || f == "3:cccc" {
				intact++
			} else {
				require.Contains(t, f, ":broken", "bit %d: damaged bytes were served", bit)
			}
		}
		require.GreaterOrEqual(t, intact, 2, "bit %d took more than its record: %v", bit, found)
	}
}

func TestATornRecordAtTheEndWasNeverThere(t *testing.T) {
	dir := t.TempDir()
	d := newDisk(t, dir)
	d.open()
	d.append(1, "a", "b")
	d.close()
	file := onlyFile(t, dir)
	st, err := os.Stat(file)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(file, st.Size()-9))
	require.NoError(t, os.Remove(filepath.Join(filepath.Dir(file), markFile))) // no mark follows a torn write
	_, found := load(t, dir)
	require.Equal(t, []string{"1:a"}, found)
}

func TestAFileThatWasCutShortReportsItsLostElements(t *testing.T) {
	dir := t.TempDir()
	d := newDisk(t, dir)
	d.open()
	d.append(1, "aaaaaaaa", "bbbbbbbb")
	d.close()
	file := onlyFile(t, dir)
	st, err := os.Stat(file)
	require.NoError(t, err)
	for size := st.Size() - 1; size >= 0; size-- {
		require.NoError(t, os.Truncate(file, size))
		want := []string{"1:broken"}
		if size >= st.Size()-headSize-8 {
			want = []string{"1:aaaaaaaa", "2:broken"}
		}
		state, found := load(t, dir)
		require.Equal(t, "state", state, "cut at %d", size)
		require.Equal(t, want, found, "cut at %d", size)
	}
}

func TestTheMarkFollowsWithoutAClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		d := newDisk(t, dir)
		d.open()
		defer d.close()
		d.append(1, "a")
		require.NoError(t, d.await(1))
		time.Sleep(markAfter)
		synctest.Wait()
		require.NoError(t, os.Truncate(onlyFile(t, dir), 0))
		_, found := load(t, dir)
		require.Equal(t, []string{"1:broken"}, found)
	})
}

func TestElementsWithoutAStateFailTheStart(t *testing.T) {
	dir := t.TempDir()
	orphan := filepath.Join(dir, directory(jobs))
	require.NoError(t, os.Mkdir(orphan, 0o700))
	element := appendRecord(nil, &stream.Record{First: 1, Count: 1, Body: []byte("a")})
	require.NoError(t, os.WriteFile(filepath.Join(orphan, "1.log"), element, 0o600))
	err := newDisk(t, dir).j.Load(stream.Known, func(stream.Key, stream.Record) { t.Error("an element was replayed") })
	require.ErrorContains(t, err, orphan+" is damaged")
}

func TestAFullDiskIsToldAndGoneOnFrom(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"); err != nil {
		t.Skipf("a small disk takes a mount: %v", err)
	}
	defer func() { require.NoError(t, unix.Unmount(dir, 0)) }()
	filler := filepath.Join(dir, "filler")
	d := newDisk(t, dir)
	d.open()
	d.append(1, "a")
	require.NoError(t, d.await(1))
	require.Error(t, os.WriteFile(filler, make([]byte, 64<<10), 0o600))
	d.append(2, string(make([]byte, 8<<10)))
	require.Equal(t, yr.DiskFull, yr.CodeOf(d.await(2)))
	d.append(3, "c")
	require.NoError(t, os.Remove(filler))
	d.mu.Lock()
	for d.err != nil {
		d.moved.Wait()
	}
	d.mu.Unlock()
	require.NoError(t, d.await(3))
	d.close()
	_, found := load(t, dir)
	require.Len(t, found, 3, "nothing is lost, and nothing there twice")
}

func TestFilesGoWhenNobodyNeedsThem(t *testing.T) {
	dir := t.TempDir()
	d := newDisk(t, dir)
	d.j.opt.FileSize = 1 << 20
	d.open()
	const block = 100 << 10
	id := uint64(0)
	for range 30 {
		id++
		d.append(id, string(make([]byte, block)))
		require.NoError(t, d.await(id))
	}
	d.j.Note(jobs, []byte("read"), id)
	d.close()
	onlyFile(t, dir)

	d = newDisk(t, dir)
	require.NoError(t, d.j.Open(t.Context()))
	d.j.Remove(jobs)
	d.close()
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}

func BenchmarkAppend(b *testing.B) {
	j := New(Options{Dir: b.TempDir(), Synced: func(stream.Key, uint64, error) {}})
	require.NoError(b, j.Open(b.Context()))
	body := make([]byte, 64<<10)
	b.SetBytes(int64(len(body)))
	for i := range b.N {
		j.Append(jobs, stream.Record{First: uint64(i + 1), Count: 1, Body: body})
	}
	require.NoError(b, j.Close(b.Context()))
}

func TestALowDiskPausesProducersUntilSpaceReturns(t *testing.T) {
	var free atomic.Int64
	d := newDisk(t, t.TempDir())
	d.j.opt.Space = space.New(space.Options{Reserve: 1 << 20, Measure: func() (int64, int64) { return free.Load(), 1 << 30 }})
	d.j.opt.Space.Measure()
	d.open()
	d.append(1, "a")
	require.Equal(t, yr.DiskFull, yr.CodeOf(d.await(1)))
	free.Store(1 << 30)
	require.Eventually(t, func() bool { return d.await(1) == nil }, time.Minute, time.Millisecond)
	d.close()
	_, found := load(t, d.dir)
	require.Len(t, found, 1)
}
