package packages

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func newStore(t testing.TB) *Store { return newStoreWith(t, nil) }

func newStoreWith(t testing.TB, clock engine.Clock) *Store {
	records := &engine.Memory{Clock: clock}
	require.NoError(t, records.Open(t.Context()))
	t.Cleanup(func() { _ = records.Close(context.Background()) })
	return New(Options{Records: records, Dir: t.TempDir(), RenewNeeded: true})
}

func put(t testing.TB, s *Store, uri, folder string) string {
	p, err := s.Put(t.Context(), uri, bytes.NewReader(zipOf(t, folder)))
	require.NoError(t, err)
	return p.URI
}

func dir(t testing.TB, s *Store, uri string) string {
	folder, err := s.Dir(t.Context(), uri, "")
	require.NoError(t, err)
	return folder
}

func stored(t *testing.T, s *Store) []durable.Record {
	page, err := s.opt.Records.Range(t.Context(), "packages/", "", 0)
	require.NoError(t, err)
	return page.Records
}

func TestAnotherNodeUnpacksOnceAndThenNeedsNoRecords(t *testing.T) {
	s, folder := newStore(t), folderOf(t, "lib/a.py")
	large := make([]byte, chunkBytes+1000)
	rand.Read(large)
	require.NoError(t, os.WriteFile(filepath.Join(folder, "tool"), large, 0o700)) //nolint:gosec // a program
	uri := put(t, s, "", folder)

	other := New(Options{Records: s.opt.Records, Dir: t.TempDir()})
	var workers errgroup.Group
	for range 8 {
		workers.Go(func() error { _, err := other.Dir(t.Context(), uri, ""); return err })
	}
	require.NoError(t, workers.Wait())
	copies, _ := os.ReadDir(other.opt.Dir)
	require.Len(t, copies, 1)
	require.Equal(t, uri, URIOf(zipOf(t, dir(t, New(Options{Dir: other.opt.Dir}), uri))))

	_, err := New(Options{Dir: other.opt.Dir, Boot: "next"}).Dir(t.Context(), uri, "")
	require.Error(t, err, "a copy is not trusted after a loss of power")
}

func TestANameMeansTheZipThatWasPutLast(t *testing.T) {
	s := newStore(t)
	file := filepath.Join(t.TempDir(), "code.zip")
	for _, name := range []string{"first", "second"} {
		require.FileExists(t, filepath.Join(dir(t, s, put(t, s, "ds://mine.zip", folderOf(t, name))), name))
		require.NoError(t, os.WriteFile(file, zipOf(t, folderOf(t, name)), 0o600))
		require.FileExists(t, filepath.Join(dir(t, s, "file://"+file), name))
	}
	require.NoError(t, s.Delete(t.Context(), "ds://mine.zip"))
	require.Empty(t, stored(t, s))
	_, err := s.Dir(t.Context(), "ds://mine.zip", "")
	require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
}

func TestAWorkerCannotNameThePackageOfAnotherTenant(t *testing.T) {
	const shared, private = "ds://shared.zip", "ds://app.zip"
	s := newStore(t)
	put(t, s, shared, folderOf(t, "admin"))
	for _, tenant := range []yr.Tenant{"first", "second"} {
		p, err := s.PutFor(t.Context(), tenant, private, bytes.NewReader(zipOf(t, folderOf(t, string(tenant)))))
		require.NoError(t, err)
		for uri, file := range map[string]string{private: string(tenant), p.URI: string(tenant), shared: "admin"} {
			folder, err := s.DirFor(t.Context(), tenant, uri, Owner{})
			require.NoError(t, err)
			require.FileExists(t, filepath.Join(folder, file))
		}
		_, err = s.DirFor(t.Context(), "third", p.URI, Owner{})
		require.ErrorContains(t, err, "tenant third has not uploaded it")
		require.Equal(t, yr.UserCodeLoad, yr.CodeOf(err))
	}
}

func TestBadNamesAreRefused(t *testing.T) {
	s := newStore(t)
	for _, uri := range []string{"ds://", "ds://../x", "ds://a/b", "s3://x", "file:///x.zip", "ds://" + strings.Repeat("a", 201), URIOf(nil)} {
		_, err := s.Put(t.Context(), uri, bytes.NewReader(zipOf(t, t.TempDir())))
		require.ErrorIs(t, err, yr.ParamInvalid, uri)
	}
}

func TestBadZipsAreRefusedAndLeaveNothing(t *testing.T) {
	raw := func(headers ...zip.FileHeader) []byte {
		var out bytes.Buffer
		z := zip.NewWriter(&out)
		for _, h := range headers {
			w, err := z.CreateRaw(&h)
			require.NoError(t, err)
			_, _ = w.Write(make([]byte, h.CompressedSize64))
		}
		require.NoError(t, z.Close())
		return out.Bytes()
	}
	link := zip.FileHeader{Name: "link"}
	link.SetMode(fs.ModeSymlink)
	var deep []zip.FileHeader
	for i := range MaxFiles/100 + 1 {
		deep = append(deep, zip.FileHeader{Name: fmt.Sprint(i, strings.Repeat("/a", 99))})
	}
	for name, row := range map[string]struct {
		zip  []byte
		want string
	}{
		"text":               {[]byte("hello"), "it is no zip"},
		"a path upwards":     {raw(zip.FileHeader{Name: "a/../../x"}), "no path inside"},
		"an absolute path":   {raw(zip.FileHeader{Name: filepath.Join(t.TempDir(), "x")}), "no path inside"},
		"a link":             {raw(link), "is a link"},
		"a file in a file":   {raw(zip.FileHeader{Name: "a"}, zip.FileHeader{Name: "a/b"}), `"a" twice`},
		"too many bytes":     {raw(zip.FileHeader{Name: "a", UncompressedSize64: MaxUnpacked}, zip.FileHeader{Name: "b", UncompressedSize64: 1}), "1024 MiB"},
		"too many folders":   {raw(deep...), "100000 files"},
		"more than it says":  {raw(zip.FileHeader{Name: "a", CompressedSize64: 9, UncompressedSize64: 1}), `unpack "a"`},
		"a byte has changed": {raw(zip.FileHeader{Name: "a", CompressedSize64: 1, UncompressedSize64: 1, CRC32: 1}), "checksum"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStore(t)
			_, err := s.Put(t.Context(), "", bytes.NewReader(row.zip))
			require.ErrorIs(t, err, yr.ParamInvalid)
			require.ErrorContains(t, err, row.want)

			file := filepath.Join(t.TempDir(), "code.zip")
			require.NoError(t, os.WriteFile(file, row.zip, 0o600))
			_, err = s.Dir(t.Context(), "file://"+file, "")
			require.ErrorIs(t, err, yr.UserCodeLoad)
			require.ErrorContains(t, err, row.want)

			left, _ := os.ReadDir(s.opt.Dir)
			require.Empty(t, left)
			require.Empty(t, stored(t, s))
		})
	}
}

func TestAnUploadWithoutEndIsCutAtTheLimit(t *testing.T) {
	zeros, err := os.Open("/dev/zero")
	require.NoError(t, err)
	defer zeros.Close()
	_, err = newStore(t).Put(t.Context(), "", zeros)
	require.ErrorContains(t, err, "may have 256 MiB")
}

// calendar is a clock that moves when it is told to.
type calendar struct{ passed atomic.Int64 }

func (c *calendar) Now() time.Time                       { return time.Unix(0, c.passed.Load()) }
func (c *calendar) After(time.Duration) <-chan time.Time { return time.After(time.Millisecond) }

func TestWhatNobodyNeedsGoes(t *testing.T) {
	var clock calendar
	s := newStoreWith(t, &clock)
	function, running, once := put(t, s, "", folderOf(t, "f")), put(t, s, "", folderOf(t, "r")), put(t, s, "", folderOf(t, "o"))
	used, unused := dir(t, s, running), dir(t, s, once)
	s.opt.Needed = func() []string { return []string{function, "/a/path"} }
	idle := put(t, s, "", folderOf(t, "i"))
	s.opt.OfPrograms = func() []string { return []string{idle} }
	s.opt.InUse = func() []string { return []string{used} }
	require.ErrorIs(t, s.Delete(t.Context(), function), yr.KeyExists)

	for _, folder := range []string{used, unused} {
		require.NoError(t, os.Chtimes(filepath.Dir(folder), time.Time{}, time.Now().Add(-2*copyTTL)))
	}
	clock.passed.Add(int64(storedTTL - day))
	s.collect(t.Context())
	require.DirExists(t, used)
	require.NoDirExists(t, unused)

	clock.passed.Add(int64(2 * day))
	require.Eventually(t, func() bool { return len(stored(t, s)) == 6 }, 30*time.Second, time.Millisecond, "three heads and three chunks")
	for uri, want := range map[string]yr.Code{function: yr.OK, running: yr.OK, idle: yr.OK, once: yr.ObjectNotFound} {
		_, err := s.Find(t.Context(), uri)
		require.Equal(t, want, yr.CodeOf(err))
	}
}

func BenchmarkDirOfAnUnpackedPackage(b *testing.B) {
	s := newStore(b)
	uri := put(b, s, "", folderOf(b, "app.py"))
	for b.Loop() {
		dir(b, s, uri)
	}
}

func TestTheCopyOfAJobGoesSoonAfterItsLastWorker(t *testing.T) {
	s := newStoreWith(t, nil)
	uri := put(t, s, "ds://mine.zip", t.TempDir())
	shared := dir(t, s, uri)
	running, err := s.Dir(t.Context(), uri, "running")
	require.NoError(t, err)
	ended, err := s.Dir(t.Context(), uri, "ended")
	require.NoError(t, err)
	for _, code := range []string{shared, running, ended} {
		require.NoError(t, os.Chtimes(filepath.Dir(code), time.Time{}, time.Now().Add(-time.Hour)))
	}
	s.opt.InUse = func() []string { return []string{running} }
	s.collectCopies()
	require.DirExists(t, filepath.Dir(shared))
	require.DirExists(t, filepath.Dir(running))
	require.NoDirExists(t, filepath.Dir(ended))
}
