package images

import (
	"archive/tar"
	"encoding/pem"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/stretchr/testify/require"

	"yr/pkg/config"
)

func (f *fixture) layerFiles() []string {
	files, _ := filepath.Glob(f.cache.opt.Dir + "/" + layerPrefix + "*")
	return files
}

func (f *fixture) configure(r config.Registries) {
	Configure(r)
	f.Cleanup(func() { Configure(config.Registries{}) })
}

func TestImagesShareTheirLayersUntilTheLastIsRemoved(t *testing.T) {
	f, base := newFixture(t), tar.Header{Name: "base", Size: 1000}
	a, b := f.push("a", base, tar.Header{Name: "a"}), f.push("b", base, tar.Header{Name: "b"})
	first := f.get(a)
	f.cache = Open(f.cache.opt)
	f.blobReads.Store(0)
	second := f.get(b)
	require.EqualValues(t, 2, f.blobReads.Load(), "the configuration and one layer")
	require.FileExists(t, second.Root()+"/base")

	_, err := f.cache.Remove(b)
	require.ErrorContains(t, err, "in use")
	removed, err := f.cache.Remove(a)
	require.NoError(t, err)
	require.Equal(t, first.Digest, removed[0].Digest)
	require.Len(t, f.layerFiles(), 2)
	f.cache.Release(second.Digest)
	_, err = f.cache.Remove(second.Digest[:19])
	require.NoError(t, err)
	left, _ := os.ReadDir(f.cache.opt.Dir)
	require.Empty(t, left)
}

func TestADamagedLayerIsDownloadedAgain(t *testing.T) {
	f, base := newFixture(t), tar.Header{Name: "base", Size: 4, Mode: 0o600}
	f.get(f.push("a", base))
	require.NoError(t, os.WriteFile(f.layerFiles()[0], make([]byte, 600), 0o600))
	content, err := os.ReadFile(f.get(f.push("b", base, tar.Header{Name: "b"})).Root() + "/base")
	require.NoError(t, err)
	require.Equal(t, "xxxx", string(content))
}

// breaker ends a response after some bytes.
type breaker struct {
	http.ResponseWriter
	left int
	sent *atomic.Int64
}

func (b *breaker) Write(p []byte) (int, error) {
	part := p[:min(len(p), b.left)]
	b.left -= len(part)
	b.sent.Add(int64(len(part)))
	n, err := b.ResponseWriter.Write(part)
	if n < len(p) {
		_ = http.NewResponseController(b.ResponseWriter).Flush()
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func TestABrokenDownloadContinuesAlsoAfterARestart(t *testing.T) {
	const size = 100_000
	f := newFixture(t)
	reference := f.push("a", tar.Header{Name: "a", Size: size})
	var sent atomic.Int64
	var recovered atomic.Bool
	f.intercept.Store(new(func(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
		if r.Header.Get("Range") != "" && sent.Load() > size*3/4 && !recovered.Load() {
			return &breaker{w, 0, &sent}
		}
		return &breaker{w, size / 10, &sent}
	}))
	_, err := f.cache.Get(t.Context(), reference, func(string) {})
	require.ErrorContains(t, err, "try again")
	recovered.Store(true)
	f.cache = Open(f.cache.opt)
	require.FileExists(t, f.get(reference).Root()+"/a")
	require.InDelta(t, size, sent.Load(), size/20, "no byte of the layer is sent twice")
}

func TestACachedTagCostsNoPullAndFollowsItsRegistry(t *testing.T) {
	f := newFixture(t)
	reference := f.push("a", tar.Header{Name: "old"})
	old := f.get(reference)
	var pulls atomic.Int32
	f.intercept.Store(new(func(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/manifests/") {
			pulls.Add(1)
		}
		return w
	}))
	pinned, err := Pin(t.Context(), reference)
	require.NoError(t, err)
	require.Same(t, old, f.get(reference))
	require.Zero(t, pulls.Load())

	f.push("a", tar.Header{Name: "new"})
	clear(old.checks) // as after checkInterval
	require.FileExists(t, f.get(reference).Root()+"/new")
	require.Same(t, old, f.get(pinned))

	f.server.Close()
	f.cache = Open(f.cache.opt)
	var reported string
	image, err := f.cache.Get(t.Context(), reference, func(line string) { reported = line })
	require.NoError(t, err)
	require.FileExists(t, image.Root()+"/new")
	require.Contains(t, reported, "cached image is used")
	_, err = f.cache.Pull(t.Context(), reference)
	require.ErrorContains(t, err, "cannot be reached")
}

func TestARebuiltArchiveIsNoticed(t *testing.T) {
	f, file := newFixture(t), t.TempDir()+"/image.tar"
	for i, name := range []string{"first", "second"} {
		dir, image := t.TempDir(), f.image(platform.Architecture, tar.Header{Name: name, Size: int64(i) * 20_000})
		_, err := layout.Write(dir, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: image}))
		require.NoError(t, err)
		require.NoError(t, exec.Command("tar", "-C", dir, "-cf", file, ".").Run())
		require.FileExists(t, f.get(ArchivePrefix+file).Root()+"/"+name)
	}
	require.NoError(t, os.Remove(file))
	require.FileExists(t, f.get(ArchivePrefix+file).Root()+"/second")
}

func TestAMirrorIsAskedFirst(t *testing.T) {
	f, mirror := newFixture(t), newFixture(t)
	f.configure(config.Registries{Mirrors: []config.Mirror{
		{Registry: f.server.Listener.Addr().String(), Host: mirror.server.Listener.Addr().String()},
	}})
	mirror.push("a", tar.Header{Name: "a"})
	require.FileExists(t, f.get(f.push("a", tar.Header{Name: "a"})).Root()+"/a")
	require.Zero(t, f.blobReads.Load())
	require.FileExists(t, f.get(f.push("missing", tar.Header{Name: "b"})).Root()+"/b")
	mirror.push("damaged", tar.Header{Name: "c", Size: 8})
	mirror.corrupt.Store(true)
	require.FileExists(t, f.get(f.push("damaged", tar.Header{Name: "c", Size: 8})).Root()+"/c")
}

func TestARegistryWithItsOwnAuthority(t *testing.T) {
	f, certs := newFixture(t), t.TempDir()
	f.push("a", tar.Header{Name: "a"})
	secure := httptest.NewTLSServer(f.server.Config.Handler)
	defer secure.Close()
	host := secure.Listener.Addr().String()
	f.configure(config.Registries{CertsDir: certs})
	f.fails(host+"/test:a", "values.registries.certs_dir")
	require.NoError(t, os.Mkdir(certs+"/"+host, 0o700))
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	require.NoError(t, os.WriteFile(certs+"/"+host+"/ca.crt", authority, 0o600))
	require.FileExists(t, f.get(host+"/test:a").Root()+"/a")
}

func TestPlainHTTPMustBeAllowed(t *testing.T) {
	f := newFixture(t)
	f.push("a", tar.Header{Name: "a"})
	listener, err := net.Listen("tcp", "127.0.0.2:0") // 127.0.0.1 needs no setting
	require.NoError(t, err)
	defer listener.Close()
	go func() { _ = f.server.Config.Serve(listener) }()
	host := listener.Addr().String()
	f.fails(host+"/test:a", "values.registries.plain_http")
	f.configure(config.Registries{PlainHTTP: []string{host}})
	require.FileExists(t, f.get(host+"/test:a").Root()+"/a")
}

func TestRedirectsToOtherPrivateAddressesAreRefused(t *testing.T) {
	at := func(host string) *http.Request { return httptest.NewRequest(http.MethodGet, "http://"+host, nil) }
	for host, followed := range map[string]bool{
		"10.0.0.1:9000": true, "cdn.example.com": true, "10.0.0.2": false, "127.0.0.1": false, "[fe80::1]": false,
	} {
		require.Equal(t, followed, checkRedirect(at(host), []*http.Request{at("10.0.0.1")}) == nil, host)
	}
}
