package backup

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"yr/pkg/config"
)

// multipartStore is as much of S3 as backups need. An upload's ID is its key, and its parts arrive in order.
type multipartStore struct {
	mu               sync.Mutex
	objects, uploads map[string][]byte
}

func (s *multipartStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, query := strings.TrimPrefix(r.URL.Path, "/bucket/"), r.URL.Query()
	switch {
	case r.Method == http.MethodGet && query.Has("uploads"):
		var result minio.ListMultipartUploadsResult
		for key := range s.uploads {
			if strings.HasPrefix(key, query.Get("prefix")) {
				result.Uploads = append(result.Uploads, minio.ObjectMultipartInfo{Key: key, UploadID: key})
			}
		}
		_ = xml.NewEncoder(w).Encode(result)
	case key != "" && (r.Method == http.MethodGet || r.Method == http.MethodHead):
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, key, time.Unix(1, 0), bytes.NewReader(s.objects[key]))
	case r.Method == http.MethodPut && !query.Has("uploadId"):
		s.objects[key], _ = io.ReadAll(httputil.NewChunkedReader(r.Body))
	case r.Method == http.MethodGet:
		fmt.Fprint(w, "<ListBucketResult>")
		for key := range s.objects {
			if rest, ok := strings.CutPrefix(key, query.Get("prefix")); ok && !strings.Contains(rest, "/") {
				fmt.Fprintf(w, "<Contents><Key>%s</Key></Contents>", key)
			}
		}
		fmt.Fprint(w, "</ListBucketResult>")
	case query.Has("uploads"):
		s.uploads[key] = nil
		fmt.Fprint(w, "<Result><UploadId>1</UploadId></Result>")
	case r.Method == http.MethodPut:
		part, _ := io.ReadAll(httputil.NewChunkedReader(r.Body)) // signed in chunks
		s.uploads[key] = append(s.uploads[key], part...)
		w.Header().Set("ETag", `"1"`)
	case r.Method == http.MethodPost:
		s.objects[key] = s.uploads[key]
		delete(s.uploads, key)
		fmt.Fprint(w, "<Result><Bucket>bucket</Bucket></Result>")
	case query.Has("uploadId"):
		delete(s.uploads, key)
		w.WriteHeader(http.StatusNoContent)
	default:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	}
}

func TestABucketHasOnlyCompleteBackups(t *testing.T) {
	store := &multipartStore{objects: map[string][]byte{}, uploads: map[string][]byte{"backups/yr-c-0": nil, "backups/yr-other-0": nil}}
	server, ctx := httptest.NewServer(store), t.Context()
	defer server.Close()
	b, err := NewBucket(config.Bucket{Endpoint: server.Listener.Addr().String(), Name: "bucket", AccessKey: "a", SecretKey: "s", Region: "r"})
	require.NoError(t, err)
	defer b.Close()
	contents := strings.Repeat("x", partBytes) + "end"
	put := func(name, contents string, failure error) error {
		return b.Put(ctx, name, func(w io.Writer) error {
			if _, err := io.WriteString(w, contents); err != nil {
				return err
			}
			return failure
		})
	}

	require.NoError(t, put("yr-c-1", contents, nil))
	require.ErrorContains(t, put("yr-c-2", "half", io.ErrUnexpectedEOF), "bucket bucket at")
	require.NoError(t, b.Sweep(ctx, "yr-c-"))
	names, err := b.List(ctx, "yr-c-")
	require.NoError(t, err)
	require.Equal(t, []string{"yr-c-1"}, names)
	require.True(t, contents == string(store.objects["backups/yr-c-1"]), "the contents differ")
	require.Equal(t, map[string][]byte{"backups/yr-other-0": nil}, store.uploads)

	require.NoError(t, b.Remove(ctx, "yr-c-1"))
	require.Empty(t, store.objects)
}
