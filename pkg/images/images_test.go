package images

import (
	"archive/tar"
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/space"
)

type fixture struct {
	*testing.T
	server           *httptest.Server
	cache            *Cache
	blobReads        atomic.Int32
	private, corrupt atomic.Bool
	intercept        atomic.Pointer[func(http.ResponseWriter, *http.Request) http.ResponseWriter]
}

func newFixture(t *testing.T) *fixture {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	f, served := &fixture{T: t}, registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	f.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); f.private.Load() && password != "secret" {
			w.Header().Set("WWW-Authenticate", "Basic")
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blobs/") {
			f.blobReads.Add(1)
		}
		if f.corrupt.Load() {
			w = corrupter{w}
		}
		if intercept := f.intercept.Load(); intercept != nil {
			w = (*intercept)(w, r)
		}
		served.ServeHTTP(w, r)
	}))
	f.cache = Open(Options{Dir: t.TempDir(), MaxBytes: 1 << 20, MaxImageBytes: 1 << 20})
	t.Cleanup(f.server.Close)
	t.Cleanup(f.cache.Close)
	return f
}

type corrupter struct{ http.ResponseWriter }

func (c corrupter) Write(p []byte) (int, error) {
	return c.ResponseWriter.Write(bytes.ReplaceAll(p, []byte("xxxx"), []byte("yyyy")))
}

// image has a layer for each entry.
func (f *fixture) image(architecture string, entries ...tar.Header) v1.Image {
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: architecture})
	require.NoError(f, err)
	for _, header := range entries {
		var layer bytes.Buffer
		w := tar.NewWriter(&layer)
		require.NoError(f, w.WriteHeader(&header))
		_, _ = w.Write(bytes.Repeat([]byte("x"), int(header.Size)))
		require.NoError(f, w.Close())
		image, err = mutate.AppendLayers(image, static.NewLayer(layer.Bytes(), types.DockerUncompressedLayer))
		require.NoError(f, err)
	}
	return image
}

func (f *fixture) pushImage(tag string, image v1.Image) string {
	reference, err := name.ParseReference(f.server.Listener.Addr().String() + "/test:" + tag)
	require.NoError(f, err)
	require.NoError(f, remote.Write(reference, image))
	return reference.String()
}

func (f *fixture) push(tag string, entries ...tar.Header) string {
	return f.pushImage(tag, f.image(platform.Architecture, entries...))
}

func (f *fixture) get(reference string) *Image {
	image, err := f.cache.Get(f.Context(), reference, func(string) {})
	assert.NoError(f, err)
	return image
}

func (f *fixture) fails(reference, message string) {
	f.Helper()
	_, err := f.cache.Get(f.Context(), reference, func(string) {})
	require.ErrorContains(f, err, message)
	left, _ := os.ReadDir(f.cache.opt.Dir)
	require.Empty(f, left)
}

func TestAnImageIsPulledOnce(t *testing.T) {
	f := newFixture(t)
	reference := f.push("a", tar.Header{Name: "kept"}, tar.Header{Name: "gone"}, tar.Header{Name: ".wh.gone"}, tar.Header{Name: "disk", Typeflag: tar.TypeBlock})
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { f.get(reference) })
	}
	all.Wait()
	require.EqualValues(t, 5, f.blobReads.Load(), "the layers and the configuration")
	f.server.Close()
	f.cache = Open(f.cache.opt)
	root := f.get(reference).Root()
	files, _ := filepath.Glob(root + "/*")
	require.Equal(t, []string{root + "/kept"}, files)
}

func TestAPinnedImageOutlivesItsTag(t *testing.T) {
	f := newFixture(t)
	pinned, err := Pin(t.Context(), f.push("a", tar.Header{Name: "old"}))
	require.NoError(t, err)
	f.push("a", tar.Header{Name: "new"})
	require.FileExists(t, f.get(pinned).Root()+"/old")
}

func TestOnlyUnusedImagesAreEvicted(t *testing.T) {
	f := newFixture(t)
	get := func(tag string) *Image { return f.get(f.push(tag, tar.Header{Name: tag, Size: 400 << 10})) }
	used, unused := get("a"), get("b")
	f.cache.Release(unused.Digest)
	require.DirExists(t, get("c").Root())
	require.DirExists(t, used.Root())
	require.NoDirExists(t, unused.Root())
}

func TestDockerCredentials(t *testing.T) {
	f := newFixture(t)
	reference := f.push("a")
	f.private.Store(true)
	f.fails(reference, "denies access")
	config := `{"auths": {"` + f.server.Listener.Addr().String() + `": {"username": "ada", "password": "secret"}}}`
	require.NoError(t, os.WriteFile(os.Getenv("DOCKER_CONFIG")+"/config.json", []byte(config), 0o600))
	f.get(reference)
}

func TestArchive(t *testing.T) {
	f, dir, file := newFixture(t), t.TempDir(), t.TempDir()+"/image.tar"
	_, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: f.image(platform.Architecture, tar.Header{Name: "a"})}))
	require.NoError(t, err)
	require.NoError(t, exec.Command("tar", "-C", dir, "-cf", file, ".").Run())
	f.fails(ArchivePrefix+file+"@sha256:0", "now holds")
	require.FileExists(t, f.get(ArchivePrefix+file).Root()+"/a")
}

func TestFailedPulls(t *testing.T) {
	f := newFixture(t)
	good := f.push("good", tar.Header{Name: "a", Size: 100})
	f.fails(good+"-not", "no such image")
	f.fails(f.pushImage("foreign", f.image("s390x")), "built for linux/s390x")
	f.fails(f.push("large", tar.Header{Name: "a", Size: 2 << 20}), "larger than 1 MB")
	f.corrupt.Store(true)
	f.fails(good, "checksum")
	f.server.Close()
	f.fails(good, "cannot be reached")
}

func TestLayersStayInTheRoot(t *testing.T) {
	f, outside := newFixture(t), t.TempDir()
	require.NoError(t, os.WriteFile(outside+"/secret", nil, 0o600))
	up := strings.Repeat("../", 20) + outside
	f.fails(f.push("path", tar.Header{Name: up + "/new"}), "cannot be unpacked")
	f.fails(f.push("hard", tar.Header{Name: "a", Typeflag: tar.TypeLink, Linkname: up + "/secret"}), "cannot be unpacked")
	for tag, target := range map[string]string{"absolute": outside, "relative": up} { // either fails, or resolves within the root
		link := tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: target}
		_, _ = f.cache.Get(t.Context(), f.push(tag, link, tar.Header{Name: "link/new"}, tar.Header{Name: "link/.wh.secret"}), func(string) {})
	}
	require.FileExists(t, outside+"/secret")
	require.NoFileExists(t, outside+"/new")
}

func TestFullDisk(t *testing.T) {
	f := newFixture(t)
	if err := unix.Mount("tmpfs", f.cache.opt.Dir, "tmpfs", 0, "size=64k"); err != nil {
		t.Skip("mounting a small disk needs root")
	}
	defer unix.Unmount(f.cache.opt.Dir, unix.MNT_DETACH)
	f.fails(f.push("large", tar.Header{Name: "a", Size: 512 << 10}), "disk is full")
	f.get(f.push("small", tar.Header{Name: "a"}))
}

func TestAnImageLeavesTheReserveAlone(t *testing.T) {
	f := newFixture(t)
	f.cache.opt.Space = space.New(space.Options{Reserve: 512 << 10, Measure: func() (int64, int64) { return 1 << 20, 1 << 30 }})
	f.cache.opt.Space.Measure()
	f.fails(f.push("large", tar.Header{Name: "a", Size: 512 << 10}), "only for records")
	f.get(f.push("small", tar.Header{Name: "a"}))
}
