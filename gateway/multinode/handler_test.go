package multinode

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	tasksapi "yr/gateway/tasks"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
	"yr/workloads/tasks/controllertest"
)

const functions = "/projects/p/versions/LATEST/functions/"

// stage has a project p with four functions, whose timeout is 30 s.
type stage struct {
	*controllertest.Fixture
	t       *testing.T
	handler *Handler
	auth    string
}

func spec(name string, concurrency, retries int) string {
	return fmt.Sprintf(`{"function_name":%q,"resource_spec":{"virtual_cpus":1,"memory_gbs":1,"max_concurrency":%d},
		"execution_spec":{"max_retries":%d,"timeout_seconds":30}}`, name, concurrency, retries)
}

func version(specs ...string) string {
	return `{"default_docker_image":"built","functions":[` + strings.Join(specs, ",") + "]}"
}

func open(t *testing.T) *stage {
	t.Parallel()
	s := &stage{Fixture: controllertest.New(t), t: t, auth: "bearer secret"}
	node := s.Master("a")
	s.handler = New(Options{Forwarder: tasksapi.NewForwarder(node, nil), Token: "secret"})
	require.NoError(t, node.Prepare(t.Context(), tasks.Environment{Runner: runner, Source: "built"}))
	s.must("PUT /projects/p", "")
	s.must("POST /projects/p/versions", version()) // in the same second
	s.must("POST /projects/p/versions", version(spec("plain", 100, 0), spec("single", 1, 0), spec("again", 100, 5),
		`{"docker_image_override":"elsewhere",`+spec("foreign", 1, 0)[1:]))
	return s
}

func (s *stage) ask(request, body string) (status int, answer fields) {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequest(method, httpapi.MultinodePath+path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", s.auth)
	s.handler.ServeHTTP(w, r)
	require.NoError(s.t, json.Unmarshal(w.Body.Bytes(), &answer), w.Body.String())
	return w.Code, answer
}

func (s *stage) must(request, body string) fields {
	s.t.Helper()
	status, answer := s.ask(request, body)
	require.Equal(s.t, 200, status, "%s: %v", request, answer)
	return answer
}

func (s *stage) refuses(request, body string, status int, detail string) {
	s.t.Helper()
	got, answer := s.ask(request, body)
	require.Equal(s.t, fields{"detail": detail}, answer, request)
	require.Equal(s.t, status, got, request)
}

func TestProjectsOfDifferentHomesAreListedAndMayBeParents(t *testing.T) {
	t.Parallel()
	s := &stage{Fixture: controllertest.New(t), t: t, auth: "bearer secret"}
	node := s.Sharded()
	s.handler = New(Options{Forwarder: tasksapi.NewForwarder(node, nil), Token: "secret"})
	require.NoError(t, node.Prepare(t.Context(), tasks.Environment{Runner: runner, Source: "built"}))
	require.NotEqual(t, controller.ShardOf("p"), controller.ShardOf("q"))
	for _, name := range []string{"p", "q"} {
		s.Advance(time.Second)
		s.must("PUT /projects/"+name, "")
		s.must("POST /projects/"+name+"/versions", version(spec("plain", 1, 0)))
	}
	require.Equal(t, []any{s.must("GET /projects/q", ""), s.must("GET /projects/p", "")}, s.must("GET /projects", "")["projects"])

	id := s.must("POST "+functions+"plain/invocations", `{"input":""}`)["invocation_id"]
	child := s.must("POST /projects/q/versions/latest/functions/plain/invocations",
		fmt.Sprintf(`{"input":"","parent_invocation":{"function_name":"plain","invocation_id":%q}}`, id))
	require.Equal(t, id, child["parent_invocation"].(fields)["invocation_id"])
}

func TestRefusalsAreExact(t *testing.T) {
	s := open(t)
	v := s.invoke("plain", "null")
	list := functions + "plain/invocations"
	s.refuses("PUT /projects/"+strings.Repeat("é", 65), "", 400, "The project name is too long")
	s.must("PUT //projects/%2F"+strings.Repeat("%C3%A9", 63)+"/", "")
	s.refuses("PUT /projects/p", "", 409, "A project with this name already exists.")
	s.refuses("GET /nothing", "", 404, "Not Found")
	s.refuses("POST /projects", "", 405, "Method Not Allowed")
	s.refuses("GET /projects/q/versions/x", "", 404, "A project with this name does not exist")
	s.refuses("GET /projects/p/versions/x/functions/x/invocations", "", 404, "A version with this ID does not exist for this project")
	s.refuses("GET "+functions+"x/invocations/x", "", 404, "A function with this name does not exist for this project version")
	s.refuses("GET "+strings.Replace(v, "plain", "single", 1), "", 404, "An invocation with this ID does not exist for this function")
	s.refuses("GET "+v+"/executions/x", "", 404, "An execution with this ID does not exist for this invocation")
	s.refuses("GET "+list+"?parent_function_name=f", "", 400, "The parent invocation ID is missing")
	s.refuses("GET "+list+"?parent_invocation_id=i", "", 400, "The parent function name is missing")
	s.refuses("GET "+list+"?initial_offset=abc", "", 400, "The next offset is in an invalid format")
	s.refuses("POST "+list, `{"input":"","parent_invocation":{"function_name":"plain","invocation_id":"x"}}`, 400, "The ID of the parent invocation is invalid")

	for query, n := range map[string]int{
		"max_results=0": 0, "status=RUNNING": 1, "status=TERMINATED": 0, "parent_function_name=f&parent_invocation_id=i": 0,
		"initial_offset=1800000000,a,b": 1, "initial_offset=1799999999,a": 0,
	} {
		page := s.must("GET "+list+"?"+query, "")
		require.Len(t, page["invocations"], n, query)
		require.Equal(t, query == "max_results=0", page["next_offset"] != nil, query)
	}
}

func TestInvalidFieldsAreListedWithoutTheirValues(t *testing.T) {
	s := open(t)
	list, long := functions+"plain/invocations", strings.Repeat("é", maxText)
	s.must("POST "+list, `{"input":"`+long+`"}`)
	for request, bodies := range map[string][]string{
		"POST /projects/p/versions": {
			"{bad", `{"default_docker_image":"x"}`, version(strings.Replace(spec("f", 1, 0), `cpus":1`, `cpus":17`, 1)),
			version(spec("f", 101, 0)), version(spec("f", 1, 51)), version(spec("f", 1, 0), spec("f", 1, 0)),
		},
		"POST " + list: {"{}", `{"input":"x` + long + `"}`, strings.Repeat(" ", maxBody+1)},
		"PUT " + list + "/i/executions/e/finish": {
			`{"outcome":"FAILED"}`, `{"outcome":"SUCCEEDED","error_message":""}`, `{"outcome":"FOO"}`, `{"outcome":"SUCCEEDED","final_output":"x` + long + `"}`,
		},
		"GET " + list + "?status=FOO": {""}, "GET " + list + "?max_results=a": {""}, "GET " + list + "?max_results=-1": {""},
	} {
		for _, body := range bodies {
			status, answer := s.ask(request, body)
			require.Equal(t, 422, status, "%s %.80s", request, body)
			require.Len(t, answer["detail"], 1)
			require.Less(t, len(fmt.Sprint(answer)), 400)
		}
	}
}

func TestKeys(t *testing.T) {
	s := open(t)
	v := s.invoke("plain", "null")
	for auth, detail := range map[string]string{ //nolint:gosec // wrong keys
		"": "Not authenticated", "Basic secret": "Invalid authentication credentials", "Bearer": "Invalid authentication credentials",
		"Bearer wrong": "The API key is invalid", "Bearer wrk-wrong": "The API key is invalid",
	} {
		s.auth = auth
		require.Equal(t, fields{"status": "healthy"}, s.must("GET /", ""))
		s.refuses("GET /projects", "", 403, detail)
		s.refuses("POST "+functions+"plain/invocations", "{}", 403, detail)
	}
	s.auth = "Bearer " + s.Next().Key
	s.must("GET "+v, "")
	s.refuses("DELETE /projects/p", "", 403, "The API key is invalid")
	s.refuses("GET /container_repository_credentials", "", 403, "The API key is invalid")
}

func TestTheEngineBuildsOnlyWithAFreshPermit(t *testing.T) {
	s := open(t)
	permit := s.must("GET /container_repository_credentials", "")["repository_name"].(string)
	const build = "POST /docker/v1.41/build?t="
	var linked bytes.Buffer
	require.NoError(t, tar.NewWriter(&linked).WriteHeader(&tar.Header{Name: "a", Typeflag: tar.TypeSymlink, Linkname: "b"}))
	require.Contains(t, s.must(build+permit+":a", linked.String())["error"], ".dockerignore")
	require.Contains(t, s.must(build+permit+":a", "")["error"], "Dockerfile")
	status, _ := s.ask("POST /docker/v1.41/images/"+permit+"/push?tag=a", "")
	require.Equal(t, 404, status)
	s.Advance(permitTime + time.Second)
	for _, image := range []string{"", permit, strings.Replace(permit, "yr-1", "yr-2", 1)} {
		status, _ := s.ask(build+image+":a", "")
		require.Equal(t, 403, status, image)
	}
}

func TestValuesOfDotEnv(t *testing.T) {
	for text, want := range map[string]string{
		`two words`: "two words", `"a \"b\" \n"`: `a "b" \n`, `'$A'`: "$A", `$A/${A}/${B:-c}/\$A/$`: "1/1/c/$A/$", `it's`: "it's",
		`5432  # it's the port`: "5432", `"a # b" # c`: "a # b", `#fff`: "#fff", `a#b`: "a#b", `# to be filled in`: "",
	} {
		require.Equal(t, want, word(text, map[string]string{"A": "1"}))
	}
}
