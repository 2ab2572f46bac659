package test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"yr/pkg/packages"
	"yr/test/harness"
)

// s3Objects are in the bucket "code". The empty one stands for an object over the limit.
var s3Objects = map[string]string{
	"hello.zip": harness.Zip(map[string]string{"hello.py": "def handler(event, context):\n    return 'from S3'"}),
	"notes.txt": "no zip",
	"large.zip": "",
}

// serveS3Objects returns the address of a server that has them. `make test-s3` names SeaweedFS for that.
func serveS3Objects(t *testing.T, c *harness.Cluster) string {
	if weed := os.Getenv("YR_TEST_WEED"); weed != "" {
		return seaweedFS(t, c, weed)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		content, ok := s3Objects[strings.TrimPrefix(r.URL.Path, "/code/")]
		switch w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat)); {
		case !strings.Contains(r.Header.Get("Authorization"), "Credential=access/"):
			w.WriteHeader(http.StatusForbidden)
		case !ok:
			w.WriteHeader(http.StatusNotFound)
		case content == "":
			w.Header().Set("Content-Length", fmt.Sprint(packages.MaxBytes+1<<20))
		default:
			_, _ = io.WriteString(w, content)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// seaweedFS uses fixed ports, so it runs in a network namespace.
func seaweedFS(t *testing.T, c *harness.Cluster, weed string) string {
	const address = "127.0.0.1:8333"
	server := c.Command("env", "AWS_ACCESS_KEY_ID=access", "AWS_SECRET_ACCESS_KEY=secret", weed, "server", "-s3", "-ip=127.0.0.1", "-dir="+t.TempDir(), "-master.volumeSizeLimitMB=512")
	t.Cleanup(server.Kill)
	harness.Eventually(t, "SeaweedFS listens", func() (bool, string) {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		return err == nil && conn.Close() == nil, fmt.Sprint(err)
	})
	client, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4("access", "secret", "")})
	require.NoError(t, err)
	require.NoError(t, client.MakeBucket(t.Context(), "code", minio.MakeBucketOptions{}))
	for name, content := range s3Objects {
		if content == "" {
			content = strings.Repeat("x", packages.MaxBytes+1<<20)
		}
		_, err := client.PutObject(t.Context(), "code", name, strings.NewReader(content), int64(len(content)), minio.PutObjectOptions{})
		require.NoError(t, err)
	}
	return address
}

func TestCodeFromS3(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	var settings []string
	for name, value := range map[string]string{
		"endpoint": serveS3Objects(t, c), "bucket": "code", "access_key": "access", "secret_key": "secret", "region": "us-east-1", "https_enabled": "false",
	} {
		settings = append(settings, "-s", fmt.Sprintf("values.code.obs_%s=%q", name, value))
	}
	c.MustStart(settings...)
	f := c.Frontend()
	store := func(request, revision, bucket, name string) harness.Answer {
		return f.Ask(request, object{
			"name": "0@demo@hello", "runtime": "python3", "handler": "hello.handler", "revisionId": revision,
			"storageType": "s3", "s3CodePath": object{"bucketId": bucket, "objectId": name, "bucketUrl": "http://ignored.invalid"},
		}, "X-Storage-Type: local")
	}
	revision := store("POST "+harness.FunctionsPath, "", "code", "hello.zip").Field("function", "revisionId")
	update := "PUT " + harness.FunctionsPath + "/0@demo@hello"
	store(update, revision, "code", "missing.zip").Fails(400, 4104, "does not exist")
	store(update, revision, "code", "large.zip").Fails(400, 4104, "257 MiB")
	store(update, revision, "code", "notes.txt").Fails(400, 4104, "zip")
	store(update, revision, "backups", "hello.zip").Fails(400, 4104, "only the bucket")
	f.Ask(harness.Invocation("hello"), "{}").Is(`"from S3"`)
}
