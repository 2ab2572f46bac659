package secondlevel

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/yr"
)

func bucketOptions(server *s3) config.Bucket {
	return config.Bucket{Endpoint: server.URL, Name: "bucket", AccessKey: s3Key, SecretKey: "secret"}
}

func bucketLevel(t testing.TB, o config.Bucket) (Level, error) {
	b, err := newBucket(o)
	if err != nil {
		return nil, err
	}
	t.Cleanup(b.transport.CloseIdleConnections)
	return newVersions(b.shelf(firstArea)), nil
}

func TestABucketThatRefuses(t *testing.T) {
	server := newS3(t)
	for _, row := range []struct {
		name   string
		change func(o *config.Bucket)
		refuse int
		want   yr.Code
		text   string
	}{
		{"wrong key", func(o *config.Bucket) { o.AccessKey = "other" }, 0, yr.Unauthorized, "obs_access_key"},
		{"no bucket", func(o *config.Bucket) { o.Name = "another" }, 0, yr.ParamInvalid, "obs_bucket"},
		{"full", nil, http.StatusInsufficientStorage, yr.DiskFull, ""},
		{"broken", nil, http.StatusNotImplemented, yr.DiskFailed, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			o := bucketOptions(server)
			if row.change != nil {
				row.change(&o)
			}
			server.refuse = func(*http.Request) int { return row.refuse }
			l, err := bucketLevel(t, o)
			require.NoError(t, err)
			err = l.Put(t.Context(), key("k"), Meta{Version: 1, Size: 1}, strings.NewReader("v"))
			require.Equal(t, row.want, yr.CodeOf(err), "%v", err)
			require.ErrorContains(t, err, row.text)
		})
	}
}

func TestALargeValueGoesToABucketInParts(t *testing.T) {
	server := newS3(t)
	l := openBucket(t, server)
	value := strings.Repeat("0123456789abcdef", 40<<20/16)
	put(t, l, key("large"), 1, value)
	require.Len(t, server.parts, 1)
	got, _, err := get(t, l, key("large"), 1)
	require.NoError(t, err)
	require.True(t, got == value)
}

func TestABucketWithObjectLockGetsChecksums(t *testing.T) {
	server, refused := newS3(t), 0
	server.refuse = func(r *http.Request) int {
		if r.Method != http.MethodPut || r.Header.Get("Content-MD5") != "" {
			return 0
		}
		refused++
		return http.StatusBadRequest
	}
	l := openBucket(t, server)
	for _, size := range []int{1, 17 << 20} { // the second value goes in parts
		name, value := key(strconv.Itoa(size)), strings.Repeat("v", size)
		put(t, l, name, 1, value)
		reads(t, l, name, 1, value)
	}
	require.Equal(t, 1, refused, "the first refusal is remembered")
}
