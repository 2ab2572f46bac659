package frontend_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
)

const mediaURL = "/apps/demo/shop/media/"

// withMedia returns a node that serves a folder. Each file contains its name.
func withMedia(t *testing.T, names ...string) (n *node, folder string) {
	n = newNode(t, servicetest.New(t), "a")
	files := map[string]string{"/media": "uploads/", "/media/small/": "thumbnails"}
	f := n.cluster.Function("shop", yr.Service{Files: files}, servicetest.Code{App: shop})
	f.Environment, f.Hosts = map[string]string{yr.LastingNodeVariable: "a"}, []string{"shop.example"}
	n.Store(f)
	folder = filepath.Join(n.handler.AppsDir, "default", "_applications", f.Application, "uploads")
	for _, name := range names {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte(name), 0o600))
	}
	return n, folder
}

func TestFilesHaveRangesAndConditionsAndNeedNoInstance(t *testing.T) {
	n, _ := withMedia(t, "film.mp4", "../thumbnails/a")
	const url = mediaURL + "film.mp4"
	whole := n.get("/media/film.mp4", "Host", "shop.example")
	require.Equal(t, "film.mp4", whole.ok())
	require.Equal(t, "../thumbnails/a", n.get(mediaURL+"small/a").ok())
	require.Equal(t, "mp4", n.get(url, "Range", "bytes=-3", "If-Range", whole.Header.Get("Etag")).body)
	require.Equal(t, http.StatusRequestedRangeNotSatisfiable, n.get(url, "Range", "bytes=9-").StatusCode)
	require.Equal(t, http.StatusNotModified, n.get(url, "If-None-Match", whole.Header.Get("Etag")).StatusCode)
	require.Equal(t, http.StatusNotModified, n.get(url, "If-Modified-Since", whole.Header.Get("Last-Modified")).StatusCode)
	require.Equal(t, http.StatusUnauthorized, n.get(url, withoutToken, "1").StatusCode)
	require.Empty(t, n.Views())
	require.Equal(t, "new", decode[received](t, n.post(url, "new").ok()).Body)
	require.Contains(t, n.get("/apps/demo/shop/mediator").ok(), "mediator")
}

func TestOnlyRegularFilesInsideTheFolderAreServed(t *testing.T) {
	n, folder := withMedia(t, "album/a", ".env", "album/.git/config", "../db")
	require.NoError(t, os.Symlink("../db", folder+"/link"))
	require.NoError(t, os.Symlink("..", folder+"/up"))
	require.NoError(t, os.Symlink(".", folder+"/../thumbnails"))
	require.NoError(t, syscall.Mkfifo(folder+"/pipe", 0o600))
	n.get(mediaURL + "album/a").ok()
	for _, name := range []string{
		"", "album", "album/", "album/a/", "missing", ".env", "album/.git/config", "../db", "%2e%2e%2fdb",
		"link", "up/db", "small/db", "pipe", "album/a%00", strings.Repeat("x", 300),
	} {
		require.Equal(t, http.StatusNotFound, n.get(mediaURL+name).StatusCode, name)
	}
}

func TestAnUploadCannotRunAsTheSite(t *testing.T) {
	for _, c := range []struct{ name, kind, policy string }{
		{"a.html", "text/html", "sandbox"}, {"a.SVG", "image/svg+xml", "sandbox"}, {"a.js", "text/plain", "sandbox"},
		{"a", "application/octet-stream", "sandbox"}, {"a.png", "image/png", "sandbox"},
		{"a.pdf", "application/pdf", ""}, {"a.mp4", "video/mp4", ""},
	} {
		n, _ := withMedia(t, c.name)
		h := n.get(mediaURL + c.name).Header
		require.Contains(t, h.Get("Content-Type"), c.kind, c.name)
		require.Equal(t, c.policy, h.Get("Content-Security-Policy"), c.name)
		require.Equal(t, "nosniff", h.Get("X-Content-Type-Options"), c.name)
	}
}
