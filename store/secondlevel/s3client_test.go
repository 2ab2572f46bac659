package secondlevel

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/s3client"
)

// withoutAWS hides the credentials and roles of the machine that runs the test.
func withoutAWS(t *testing.T) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
}

// putThrough stores an object, and returns the last request that the store saw. Whatever host the client names,
// it is connected to the store, or to the stand-in for roles.
func putThrough(t *testing.T, o config.Bucket) (last *http.Request, requests int) {
	server := newS3(t)
	server.refuse = func(r *http.Request) int {
		last, requests = r.Clone(t.Context()), requests+1
		return 0
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if o.RoleEndpoint != "http://"+address {
			address = server.URL
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	defer transport.CloseIdleConnections()
	client, err := s3client.New(o, transport)
	require.NoError(t, err)
	_, _ = client.PutObject(t.Context(), "bucket", "k", strings.NewReader("v"), 1, minio.PutObjectOptions{})
	server.mu.Lock()
	defer server.mu.Unlock()
	return last, requests
}

func TestWhereCredentialsComeFrom(t *testing.T) {
	var asked atomic.Int32
	expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	roles := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		switch {
		case r.Method == http.MethodPost:
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>`+
				`<AccessKeyId>pod</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>pod-session</SessionToken><Expiration>%s</Expiration>`+
				`</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expires)
		case strings.HasSuffix(r.URL.Path, "/worker"):
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"instance","SecretAccessKey":"s","Token":"instance-session","Expiration":%q}`, expires)
		default:
			fmt.Fprint(w, "worker") // the role's name, and the token for asking
		}
	}))
	defer roles.Close()
	file := filepath.Join(t.TempDir(), "credentials")
	require.NoError(t, os.WriteFile(file, []byte("[shop]\naws_access_key_id=file\naws_secret_access_key=s\n"), 0o600))
	variables := []string{"AWS_ACCESS_KEY_ID=variable", "AWS_SECRET_ACCESS_KEY=s", "AWS_SESSION_TOKEN=variable-session"}
	profile := []string{"AWS_SHARED_CREDENTIALS_FILE=" + file, "AWS_PROFILE=shop"}
	pod := []string{"AWS_WEB_IDENTITY_TOKEN_FILE=" + file, "AWS_ROLE_ARN=arn:aws:iam::1:role/shop"}

	for _, row := range []struct {
		name         string
		settings     config.Bucket
		env          []string
		key, session string
	}{
		{"settings before variables", config.Bucket{AccessKey: "setting", SecretKey: "s"}, variables, "setting", ""},
		{"variables before the file", config.Bucket{}, append(profile, variables...), "variable", "variable-session"},
		{"a profile of the file", config.Bucket{}, profile, "file", ""},
		{"the role of an instance", config.Bucket{UseRole: true}, nil, "instance", "instance-session"},
		{"the role of a pod", config.Bucket{UseRole: true}, pod, "pod", "pod-session"},
		{"no role unless a setting asks", config.Bucket{}, pod, "", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			withoutAWS(t)
			for _, pair := range row.env {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			asked.Store(0)
			row.settings.Endpoint, row.settings.RoleEndpoint = "store.test", roles.URL
			request, _ := putThrough(t, row.settings)
			_, key, _ := strings.Cut(request.Header.Get("Authorization"), "Credential=")
			key, _, _ = strings.Cut(key, "/")
			require.Equal(t, row.key, key)
			require.Equal(t, row.session, request.Header.Get("X-Amz-Security-Token"))
			require.Equal(t, row.settings.UseRole, asked.Load() > 0)
		})
	}
}

func TestRegionAndAddressing(t *testing.T) {
	withoutAWS(t)
	for _, row := range []struct{ endpoint, addressing, want string }{
		{"store.test", "", "store.test/bucket/k"},
		{"store.test", "virtual", "bucket.store.test/k"},
		{"obs.eu-west-2.myhuaweicloud.com", "", "bucket.obs.eu-west-2.myhuaweicloud.com/k"},
		{"s3.amazonaws.com", "", "bucket.s3.eu-west-2.amazonaws.com/k"},
		{"s3.amazonaws.com", "path", "s3.eu-west-2.amazonaws.com/bucket/k"},
	} {
		request, requests := putThrough(t, config.Bucket{Endpoint: row.endpoint, Addressing: row.addressing, Region: "eu-west-2", AccessKey: s3Key, SecretKey: "s"})
		require.Equal(t, row.want, request.Host+request.URL.Path)
		require.Contains(t, request.Header.Get("Authorization"), "/eu-west-2/s3/")
		require.Equal(t, 1, requests, "the store is not asked for a region that is set")
	}
}

func TestOnlyStalledUploadsOfTheOwnAreaAreAborted(t *testing.T) {
	server := newS3(t)
	b, err := newBucket(bucketOptions(server))
	require.NoError(t, err)
	defer b.transport.CloseIdleConnections()
	begin := func(key string) string {
		id, err := b.core.NewMultipartUpload(t.Context(), b.name, key, minio.PutObjectOptions{})
		require.NoError(t, err)
		return id
	}
	begin(firstArea + "/stalled")
	slow, foreign := begin(firstArea+"/slow"), begin(firstArea+"-other/stalled")
	own := b.shelf(firstArea).(*bucket)

	parts, err := own.abortStalledUploads(t.Context(), nil)
	require.NoError(t, err)
	require.Len(t, parts, 2, "the first sweep only looks")
	_, err = b.core.PutObjectPart(t.Context(), b.name, firstArea+"/slow", slow, 1, strings.NewReader("v"), 1, minio.PutObjectPartOptions{})
	require.NoError(t, err)
	_, err = own.abortStalledUploads(t.Context(), parts)
	require.NoError(t, err)
	require.Equal(t, map[string]string{slow: firstArea + "/slow", foreign: firstArea + "-other/stalled"}, server.uploads)
}
