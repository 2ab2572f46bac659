package test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/test/harness"
)

// plainBucket serves a bucket that has no HTTPS, and returns the arguments of a start that uses it.
func plainBucket(t *testing.T) []string {
	var objects sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch content, found := objects.Load(r.URL.Path); {
		case r.URL.Path == "/keys/":
			_, _ = io.WriteString(w, "<ListBucketResult></ListBucketResult>")
		case r.Method == http.MethodPut:
			body, _ := io.ReadAll(r.Body)
			objects.Store(r.URL.Path, body)
		case r.Method == http.MethodDelete:
			objects.Delete(r.URL.Path)
			w.WriteHeader(http.StatusNoContent)
		case found:
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(content.([]byte)))
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	const settings = `ds_worker.args={l2_cache_type="obs", obs_endpoint=%q, obs_bucket="keys", obs_region="here"}`
	return []string{"start", "--master", "-s", `values.actors.ports=""`, "-s", fmt.Sprintf(settings, server.Listener.Addr())}
}

func TestABucketGetsHTTPSAtTheFirstStartAfterARaise(t *testing.T) {
	t.Parallel()
	start, c := plainBucket(t), harness.New(t)
	c.Env = []string{"HOME=" + c.Prefix, "AWS_ACCESS_KEY_ID=", "AWS_PROFILE="} // so that requests are not signed
	write := func() { c.MustYr("ds", "set", "stock", "seven", "--mode", "WRITE_THROUGH_L2_CACHE") }
	require.Contains(t, c.Yr(start...).Err, edition.BucketHTTPS.Notice())
	c.Attach()
	write()

	require.Contains(t, c.MustYr("edition", "set", "0.5"), "bucket-https is pending")
	crashed := c.Child()
	require.NoError(t, syscall.Kill(crashed, syscall.SIGKILL))
	c.Restarted(crashed)
	write()
	require.Contains(t, c.MustYr("edition"), "bucket-https is pending")

	c.Stop()
	require.Contains(t, c.Yr(start...).Err, "set ds_worker.args.obs_https_enabled=false")
	c.MustYr(append(start, "-c", harness.Folder(t, map[string]string{"c": "ds_worker.args.obs_https_enabled=false"})+"/c")...)
	c.Attach()
	write()
	require.NotContains(t, c.MustYr("edition"), "pending")
}

func TestAPublicPortMakesLocalUsersShowTheToken(t *testing.T) {
	t.Parallel()
	c := harness.StartWithoutEdition(t, "-s", "values.frontend.public_port=0")
	f, raise := c.Frontend(), "POST "+httpapi.EditionPath
	require.Equal(t, http.StatusUnauthorized, f.Ask(raise, `{"edition": "0.5"}`).Status)
	for _, body := range []string{`{}`, `{"edition": "0.7"}`, `{"edition": "0.5", "dryrun": true}`} {
		require.Equal(t, http.StatusBadRequest, f.Ask(raise, body, f.Token()).Status, body)
	}
	f.Ask("GET /api/jobs", nil).OK()
	require.Equal(t, "0.5", f.Ask(raise, `{"edition": "0.5"}`, f.Token()).Field("edition"))
	require.Equal(t, http.StatusUnauthorized, f.Ask("GET /api/jobs", nil).Status)
	f.Ask("GET /api/jobs", nil, f.Token()).OK()
}
