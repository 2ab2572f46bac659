package images

import (
	"archive/tar"
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
)

func (f *fixture) stat(image *Image, name string) os.FileInfo {
	info, err := os.Lstat(image.Root() + "/" + name)
	require.NoError(f, err)
	return info
}

func file(name string, size, mode int64) tar.Header {
	return tar.Header{Name: name, Size: size, Mode: mode, ModTime: time.Unix(1e9, 0)}
}

func hardLink(name, to string) tar.Header {
	h := file(name, 0, 0o644)
	h.Typeflag, h.Linkname = tar.TypeLink, to
	return h
}

func TestImagesShareOnlyEqualFiles(t *testing.T) {
	f := newFixture(t)
	get := func(tag string, own ...tar.Header) *Image {
		common := []tar.Header{file("base", 300_000, 0o644), file("etc/crontab", 1, 0o644), file("text", 2, 0o644), file("x", 1, 0o644)}
		return f.get(f.push(tag, append(common, own...)...))
	}
	a := get("a", file("mode", 1, 0o644), hardLink("y", "x"))
	require.NoError(t, os.WriteFile(a.Root()+"/text", []byte("no"), 0o600))
	require.NoError(t, os.Chtimes(a.Root()+"/text", time.Time{}, time.Unix(1e9, 0)))
	before, _ := f.cache.usage()
	b := get("b", file("mode", 1, 0o600), file("y", 1, 0o644), hardLink("twin", "base"))
	for name, shared := range map[string]bool{"base": true, "x": true, "y": false, "mode": false, "text": false, "etc/crontab": false} {
		require.Equal(t, shared, os.SameFile(f.stat(a, name), f.stat(b, name)), name)
	}
	require.True(t, os.SameFile(f.stat(b, "base"), f.stat(b, "twin")))
	both, _ := f.cache.usage()
	require.InDelta(t, before, both, 50_000)

	f.cache = Open(f.cache.opt)
	_, err := f.cache.Remove(a.Digest)
	require.NoError(t, err)
	require.EqualValues(t, 300_000, f.stat(b, "base").Size())
	alone, _ := f.cache.usage()
	require.InDelta(t, before, alone, 50_000)
}

func TestAnImageMovesWithoutItsRegistry(t *testing.T) {
	f, other := newFixture(t), newFixture(t)
	link := tar.Header{Name: "link", Typeflag: tar.TypeSymlink, Linkname: "/bin/tool"}
	reference := f.push("a", file("bin/tool", 5000, 0o4755), file("x", 1, 0o644), hardLink("y", "x"), link)
	digest := f.get(reference).Digest
	var export []byte
	require.NoError(t, f.cache.Export(t.Context(), digest, func(r io.Reader) (err error) {
		export, err = io.ReadAll(r)
		return err
	}))
	f.server.Close()
	restore := func(failure error) error {
		return other.cache.Import(t.Context(), digest, func(w io.Writer) error {
			_, _ = io.Copy(w, bytes.NewReader(export))
			return failure
		})
	}
	require.ErrorIs(t, restore(io.ErrNoProgress), io.ErrNoProgress)
	other.fails(reference+"@"+digest, "cannot be reached")
	require.NoError(t, restore(nil))
	image := other.get(reference + "@" + digest)
	tool := f.stat(image, "bin/tool")
	require.Equal(t, []any{int64(5000), os.ModeSetuid | 0o755, int64(1e9)}, []any{tool.Size(), tool.Mode(), tool.ModTime().Unix()})
	require.True(t, os.SameFile(f.stat(image, "x"), f.stat(image, "y")))
	target, _ := os.Readlink(image.Root() + "/link")
	require.Equal(t, "/bin/tool", target)
}

func TestAMissingCredentialProgramFailsOnlyPrivatePulls(t *testing.T) {
	f := newFixture(t)
	reference := f.push("a")
	require.NoError(t, os.WriteFile(os.Getenv("DOCKER_CONFIG")+"/config.json", []byte(`{"credsStore": "absent"}`), 0o600))
	f.private.Store(true)
	f.fails(reference, "docker-credential-absent")
	f.private.Store(false)
	f.get(reference)
}

func TestBlobsAndTokensAtAnAllowedPrivateAddress(t *testing.T) {
	f := newFixture(t)
	reference := f.push("a", file("a", 10, 0o644))
	listener, err := net.Listen("tcp", "127.0.0.2:0")
	require.NoError(t, err)
	defer listener.Close()
	go func() { _ = f.server.Config.Serve(listener) }()
	host := listener.Addr().String()
	f.intercept.Store(new(func(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
		switch atRegistry := r.Host != host; {
		case r.URL.Path == "/token":
			_, _ = io.WriteString(w, `{"token": "t"}`)
		case atRegistry && r.Header.Get("Authorization") != "Bearer t":
			w.Header().Set("WWW-Authenticate", `Bearer realm="http://`+host+`/token"`)
			w.WriteHeader(http.StatusUnauthorized)
		case atRegistry && strings.Contains(r.URL.Path, "/blobs/"):
			http.Redirect(w, r, "http://"+host+r.URL.Path, http.StatusTemporaryRedirect) //nolint:gosec // the test's own server
		default:
			return w
		}
		return httptest.NewRecorder()
	}))
	f.fails(reference, "values.registries.private_hosts")
	f.configure(config.Registries{PrivateHosts: []string{host}})
	require.FileExists(t, f.get(reference).Root()+"/a")
}
