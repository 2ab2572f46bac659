package test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

func TestJobsOverHTTP(t *testing.T) {
	t.Parallel()
	address := harness.Start(t).Address()
	const (
		zip   = "/api/packages/gcs/_ray_pkg_01.zip"
		stays = `{"entrypoint":"sleep 86399","runtime_env":{"working_dir":"gcs://_ray_pkg_01.zip"}`
	)
	// A character that is cut in two, and a byte that is none.
	code := harness.Zip(map[string]string{"run.sh": `printf '\303'; sleep 0.6; printf '\244\377'`})
	asks := func(request, body string, status int, want string) {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, strings.NewReader(body))
		require.NoError(t, err)
		resp, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer resp.Body.Close()
		got, _ := io.ReadAll(resp.Body)
		require.Equal(t, status, resp.StatusCode, "%s: %s", request, got)
		require.Regexp(t, want, strings.TrimSpace(string(got)), request)
	}
	asks("GET "+zip, "", 404, "never uploaded")
	asks("PUT "+zip, strings.Repeat("x", 2<<20), 400, "it is no zip")
	asks("PUT "+zip, code, 200, "sha256")
	asks("GET "+zip+"?download=1", "", 200, "^PK")

	// As openYuanrong's clients ask.
	asks("GET /api/jobs", "", 200, `^\[\]$`)
	asks("POST /api/jobs", stays+`,"submission_id":"1"}`, 200, `^{"submission_id":"app-1"}$`)
	for body, want := range map[string]string{
		stays + `,"submission_id":"app-1"}`:                               "already",
		stays + `,"submission_id":"my-driver"}`:                           "not possible",
		stays + `,"entrypoint_num_cpus":0.1}`:                             "100 millicores",
		stays + `,"entrypoint_memory":1}`:                                 "1 MB",
		stays + `,"metadata":{"a":"` + strings.Repeat("a", 65536) + `"}}`: "64 KiB",
		`{"entrypoint":"true"}`:                                           "needs runtime_env.working_dir",
		`{"runtime_env":{"working_dir":"/"}}`:                             "needs an entrypoint",
		`{"entrypoint":"true","runtime_env":{"working_dir":"s3://b/x"}}`:  "names none",
		`{"entrypoint":"true","runtime_env":{"py_modules":[]}}`:           "not supported",
		`{"entrypoint":"true","runtime_env":{"pip":7}}`:                   "wrong type",
		`{`: "not a job",
	} {
		asks("POST /api/jobs", body, 400, `^".*`+want)
	}
	asks("GET /api/jobs/app-1?tenant=other", "", 404, `^"not found app, submissionId: app-1"$`)
	asks("DELETE /api/jobs/app-1", "", 200, "^false$")
	asks("POST /api/jobs/app-1/stop", "", 200, "^true$")
	asks("POST /app/v1/posix/kill/app-1", "", 200, "^false$")
	asks("GET /app/v1/getappinfo/app-1", "", 200, `"status":"STOPPED"`)
	asks("DELETE /api/jobs/app-1", "", 200, "^true$")

	// As Ray's client asks.
	asks("GET /api/version", "", 200, "ray_version")
	asks("POST /api/jobs/", stays+`,"entrypoint":"sh run.sh","submission_id":"My_1","entrypoint_num_cpus":0.1}`, 200, `^{"job_id":"My_1","submission_id":"My_1"}$`)
	tail, _, err := websocket.DefaultDialer.DialContext(t.Context(), "ws://"+address+"/api/jobs/My_1/logs/tail", nil)
	require.NoError(t, err)
	defer tail.Close()
	var log, message []byte
	for ; err == nil; log = append(log, message...) {
		_, message, err = tail.ReadMessage()
	}
	require.True(t, websocket.IsCloseError(err, websocket.CloseNormalClosure), err)
	require.Equal(t, "ä\uFFFD", string(log))
	asks("GET /api/jobs/My_1/logs", "", 200, `^{"logs":"ä`)
	asks("GET /api/jobs/", "", 200, `"status":"SUCCEEDED".*"driver_exit_code":0`)
	asks("POST /api/jobs/My_1/stop", "", 200, `^{"stopped":false}$`)
	asks("DELETE /api/jobs/My_1", "", 200, `^{"deleted":true}$`)

	// As ray_adapter's client asks.
	const adapter = " /api/adapter/api/jobs/"
	asks("POST"+adapter, stays+`,"submission_id":"A"}`, 200, `^{"submission_id":"A"}$`)
	asks("GET"+adapter+"A", "", 200, `^{"type":"SUBMISSION",`)
	asks("GET"+adapter, "", 200, `^\[{"type":"SUBMISSION",`)
	asks("DELETE"+adapter+"A", "", 200, "^false$")
	asks("POST"+adapter+"A/stop", "", 200, "^true$")
	asks("DELETE"+adapter+"A", "", 200, "^true$")

	asks("DELETE "+zip, "", 200, "{}")
	asks("GET "+zip, "", 404, "deleted")
}
