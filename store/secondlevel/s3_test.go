package secondlevel

import (
	"bufio"
	"bytes"
	"crypto/md5" //nolint:gosec // ETags are MD5
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
)

// s3 is as much of the S3 protocol as an object store needs, in memory.
type s3 struct {
	URL string // HOST:PORT

	mu      sync.Mutex
	objects map[string][]byte // by path
	parts   map[string]map[int][]byte
	uploads map[string]string         // keys of those that have not ended, by their IDs
	refuse  func(r *http.Request) int // status to answer with; nil, 0: none
}

const (
	s3Key    = "access"
	s3Domain = ".store.test" // after a bucket in the host name
	s3Page   = 5             // objects of a listing at a time
)

func newS3(t testing.TB) *s3 {
	s := &s3{objects: map[string][]byte{}, parts: map[string]map[int][]byte{}, uploads: map[string]string{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.URL = strings.TrimPrefix(server.URL, "http://")
	return s
}

func (s *s3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body := s3Body(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	query := r.URL.Query()
	if s.refuse != nil {
		if status := s.refuse(r); status != 0 {
			s3Fail(w, status, "Refused")
			return
		}
	}
	if bucket, ok := strings.CutSuffix(r.Host, s3Domain); ok {
		r.URL.Path = "/" + bucket + r.URL.Path
	}
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	switch {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+s3Key+"/"):
		s3Fail(w, http.StatusForbidden, "InvalidAccessKeyId")
	case bucket != "bucket":
		s3Fail(w, http.StatusNotFound, "NoSuchBucket")
	case query.Has("location"):
		fmt.Fprint(w, `<LocationConstraint xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></LocationConstraint>`)
	case key == "" && query.Has("uploads"):
		result := minio.ListMultipartUploadsResult{}
		for id, key := range s.uploads {
			if strings.HasPrefix(key, query.Get("prefix")) {
				result.Uploads = append(result.Uploads, minio.ObjectMultipartInfo{Key: key, UploadID: id})
			}
		}
		_ = xml.NewEncoder(w).Encode(result)
	case key == "":
		s.list(w, query.Get("prefix"), max(query.Get("continuation-token"), query.Get("start-after")))
	case query.Has("uploads"), query.Has("uploadId"):
		s.multipart(w, r, key, body)
	case r.Method == http.MethodPut:
		s.objects[key] = body
		w.Header().Set("ETag", s3Tag(body))
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	default:
		b, ok := s.objects[key]
		if !ok {
			s3Fail(w, http.StatusNotFound, "NoSuchKey")
			return
		}
		w.Header().Set("ETag", s3Tag(b))
		http.ServeContent(w, r, "", time.Unix(1e9, 0), bytes.NewReader(b)) // ranges, too
	}
}

func (s *s3) multipart(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	query := r.URL.Query()
	id := query.Get("uploadId")
	switch {
	case query.Has("uploads"):
		id = strconv.Itoa(len(s.parts) + 1)
		s.parts[id], s.uploads[id] = map[int][]byte{}, key
		fmt.Fprintf(w, `<InitiateMultipartUploadResult><Bucket>bucket</Bucket><Key>%s</Key><UploadId>%s</UploadId></InitiateMultipartUploadResult>`, key, id) //nolint:gosec // for no browser
	case r.Method == http.MethodPut:
		n, _ := strconv.Atoi(query.Get("partNumber"))
		s.parts[id][n] = body
		w.Header().Set("ETag", s3Tag(body))
	case r.Method == http.MethodGet:
		fmt.Fprint(w, "<ListPartsResult>"+strings.Repeat("<Part></Part>", len(s.parts[id]))+"</ListPartsResult>")
	case r.Method == http.MethodDelete:
		delete(s.uploads, id)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPost:
		delete(s.uploads, id)
		var all []byte
		for _, n := range slices.Sorted(maps.Keys(s.parts[id])) {
			all = append(all, s.parts[id][n]...)
		}
		s.objects[key] = all
		fmt.Fprintf(w, `<CompleteMultipartUploadResult><Bucket>bucket</Bucket><Key>%s</Key><ETag>"%s-2"</ETag></CompleteMultipartUploadResult>`, key, id) //nolint:gosec // as above
	}
}

func (s *s3) list(w http.ResponseWriter, prefix, after string) {
	type object struct {
		Key  string
		Size int
	}
	result := struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		Contents              []object
		IsTruncated           bool
		NextContinuationToken string
	}{}
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		if !strings.HasPrefix(key, prefix) || key <= after {
			continue
		}
		if len(result.Contents) == s3Page {
			result.IsTruncated, result.NextContinuationToken = true, result.Contents[s3Page-1].Key
			break
		}
		result.Contents = append(result.Contents, object{key, len(s.objects[key])})
	}
	_ = xml.NewEncoder(w).Encode(result)
}

func s3Tag(b []byte) string {
	sum := md5.Sum(b) //nolint:gosec // as above
	return `"` + hex.EncodeToString(sum[:]) + `"`
}

func s3Fail(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, `<Error><Code>%s</Code><Message>no</Message></Error>`, code)
}

// s3Body reads a body, also one in signed chunks: "size;chunk-signature=...", bytes.
func s3Body(r *http.Request) []byte {
	if !strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		b, _ := io.ReadAll(r.Body)
		return b
	}
	var all []byte
	for in := bufio.NewReader(r.Body); ; {
		line, err := in.ReadString('\n')
		if err != nil {
			return all
		}
		digits, _, _ := strings.Cut(strings.TrimSpace(line), ";")
		size, err := strconv.ParseInt(digits, 16, 64)
		if err != nil || size == 0 {
			_, _ = io.Copy(io.Discard, in)
			return all
		}
		chunk := make([]byte, size+2) // and its \r\n
		if _, err := io.ReadFull(in, chunk); err != nil {
			return all
		}
		all = append(all, chunk[:size]...)
	}
}
