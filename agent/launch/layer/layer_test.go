package layer

import (
	"bufio"
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/userns"
)

func needRoot(t *testing.T) {
	t.Helper()
	if userns.Rootless() {
		t.Skip("the files of containers need root")
	}
}

func TestSharesNeverExceedTheFreeSpaceAndLeaveSome(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		spare, used := 1<<20+random.Int64N(1<<36), make([]int64, 1+random.IntN(20))
		for range 50 { // every layer writes all that it may
			measured := spare
			for i := range used {
				granted := share(measured, used[i], len(used))
				used[i], spare = used[i]+granted, spare-granted
			}
			require.Positive(t, spare)
		}
	}
	require.EqualValues(t, 0, share(100, 300, 1), "one layer has three quarters")
}

func TestAnArchiveKeepsEverythingThatAnOverlayNeeds(t *testing.T) {
	needRoot(t)
	from, to := t.TempDir(), filepath.Join(t.TempDir(), Upper)
	file, modified := "/dir/not utf-8 \xff", time.Unix(1e9, 123456789)
	require.NoError(t, os.Mkdir(from+"/dir", 0o750))
	require.NoError(t, unix.Setxattr(from+"/dir", opaqueAttribute(), []byte("y"), 0))
	require.NoError(t, os.WriteFile(from+file, []byte("data"), 0o600))
	require.NoError(t, os.Truncate(from+file, 1<<36))
	require.NoError(t, unix.Setxattr(from+file, "user.note", []byte("n"), 0))
	require.NoError(t, os.Chtimes(from+file, modified, modified))
	require.NoError(t, os.Link(from+file, from+"/.wh.link"))
	require.NoError(t, unix.Mknod(from+"/deleted", unix.S_IFCHR, 0))
	var archive bytes.Buffer
	require.NoError(t, writeArchive(from, &archive))
	require.Less(t, archive.Len(), 1000)
	require.NoError(t, readArchive(to, bytes.NewReader(archive.Bytes())))

	for _, path := range []string{"/dir", file, "/.wh.link", "/deleted"} {
		var want, got unix.Stat_t
		require.NoError(t, unix.Lstat(from+path, &want))
		require.NoError(t, unix.Lstat(to+path, &got))
		require.Equal(t, []any{want.Mode, want.Size, want.Mtim, want.Nlink}, []any{got.Mode, got.Size, got.Mtim, got.Nlink}, path)
		require.Less(t, got.Blocks, int64(100))
	}
	values := make([]byte, 2)
	_, _ = unix.Getxattr(to+"/dir", opaqueAttribute(), values[:1])
	_, _ = unix.Getxattr(to+file, "user.note", values[1:])
	require.Equal(t, "yn", string(values))
	for _, length := range []int{0, archive.Len() / 2, archive.Len() - 1} {
		require.Error(t, readArchive(filepath.Join(t.TempDir(), Upper), bytes.NewReader(archive.Bytes()[:length])))
	}
}

func TestAForgedArchiveStaysInItsLayer(t *testing.T) {
	needRoot(t)
	file, link := header{Mode: unix.S_IFREG}, header{Mode: unix.S_IFLNK}
	for name, parts := range map[string][]any{
		"a path":            {"../outside", file, "", extent{}},
		"the parent":        {"..", header{Mode: unix.S_IFDIR}, "", ""},
		"through a link":    {"a", link, "../outside", "a", file, "", extent{}},
		"a hard link":       {"a", link, "..", "b", header{Mode: hardLink}, "a/outside"},
		"a device":          {"a", header{Mode: unix.S_IFBLK}},
		"the node's root":   {"a", header{Mode: unix.S_IFREG, UID: 1<<32 - userns.FirstID}, "", extent{}},
		"overlay attribute": {"a", file, "trusted.overlay.redirect", "/", "", extent{}},
	} {
		var archive bytes.Buffer
		compressed, _ := zstd.NewWriter(&archive)
		e := exporter{out: bufio.NewWriter(compressed)}
		for _, part := range append(parts, "") {
			if text, ok := part.(string); ok {
				e.text(text)
			} else {
				e.put(part)
			}
		}
		require.NoError(t, e.out.Flush())
		require.NoError(t, compressed.Close())
		dir := t.TempDir()
		require.NoError(t, os.WriteFile(dir+"/outside", []byte("unchanged"), 0o600))
		require.Error(t, readArchive(filepath.Join(dir, Upper), &archive), name)
		text, _ := os.ReadFile(dir + "/outside")
		require.Equal(t, "unchanged", string(text), name)
	}
}

type imageUsers map[string]int

func (u imageUsers) Retain(digest string)  { u[digest]++ }
func (u imageUsers) Release(digest string) { u[digest]-- }

func TestAKeptLayerIsItsTenantsAndKeepsItsImage(t *testing.T) {
	needRoot(t)
	dir, users := t.TempDir(), imageUsers{}
	first := Open(Options{Dir: dir})
	name, err := first.Create("shop/sb-1", 0, false)
	require.NoError(t, err)
	_, err = first.AcquireKept(name, "bank", "digest")
	require.ErrorContains(t, err, "has no disk")
	_, err = first.AcquireKept(name, "shop", "digest")
	require.NoError(t, err)

	next := Open(Options{Dir: dir, Images: users})
	require.Equal(t, map[string]string{name: "shop/sb-1"}, next.List())
	require.Equal(t, 1, users["digest"])
	require.ErrorIs(t, next.Import(t.Context(), name, func(io.Writer) error { return io.ErrNoProgress }), io.ErrNoProgress)
	require.NoError(t, next.Remove(name))
	require.Empty(t, next.List())
	require.Zero(t, users["digest"])
}

func TestOnlyTheLayersOfARemovedTenantAreDeleted(t *testing.T) {
	needRoot(t)
	s := Open(Options{Dir: filepath.Join(t.TempDir(), "sandboxes")})
	for _, owner := range []string{"lab/kept", "lab/aside", "labor/kept", "labor/aside"} {
		name, err := s.Create(owner, 0, false)
		require.NoError(t, err)
		if filepath.Base(owner) == "aside" {
			require.NoError(t, s.Claim(name, "former"))
			_, err = s.SetAside(name, "restored")
			require.NoError(t, err)
		}
	}
	removed := s.DirsOf("lab")
	require.Len(t, removed, 2)
	require.NoError(t, s.RemoveTenant("lab"))
	for _, dir := range removed {
		require.NoDirExists(t, dir)
	}
	require.Len(t, s.DirsOf("labor"), 2)
}
