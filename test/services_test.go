package test

import (
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

type object = harness.JSON

const (
	functionsAt = harness.FunctionsPath
	demoURN     = "sn:cn:yrk:default:function:0@demo@"
)

// withFrontend runs the parts of a test on one cluster, which has room for all their instances.
func withFrontend(t *testing.T) (part func(string, func(*testing.T, *harness.Cluster, *harness.Frontend))) {
	t.Parallel()
	c := harness.New(t)
	c.MustYr("start", "--master", "-s", "values.cpu_num=32000", "-s", "values.memory_num=16000", "-s", "values.shared_memory_num=512")
	c.Attach()
	return func(name string, test func(*testing.T, *harness.Cluster, *harness.Frontend)) {
		t.Run(name, func(t *testing.T) { test(t, c.For(t), c.For(t).Frontend()) })
	}
}

func instancesAre(n int) func(yr.ServiceView) bool {
	return func(v yr.ServiceView) bool { return v.Instances == n && v.Starting == 0 }
}

func queuedAre(n int) func(yr.ServiceView) bool {
	return func(v yr.ServiceView) bool { return v.Queued == n }
}

func TestServicesAnswer(t *testing.T) {
	part := withFrontend(t)
	part("by every path and port", func(_ *testing.T, c *harness.Cluster, f *harness.Frontend) {
		f.Register("hello", object{"handler": "handlers.hello", "minInstance": "0", "maxInstance": "10"})
		f.Ask("GET /invocations/default/demo/hello/", nil).Fails(400, 200400, "POST")
		for _, port := range []string{"frontend.port", "meta_service.port", "function_master.port"} {
			f.Address = "127.0.0.1:" + c.Session.ClusterInfo.ForJoin[port]
			for _, path := range []string{functionsAt + "/" + demoURN + "hello:latest/invocations", "/invocations/default/demo/hello/", "/default/demo/hello:latest/"} {
				f.Ask("POST "+path, `{"name":"yuanrong"}`).Is(`"hello yuanrong"`)
			}
		}
	})
	part("events", func(_ *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("echo", object{"handler": "handlers.echo"})
		large := `["` + strings.Repeat("x", 6<<20-4) + `"]`
		for body, want := range map[string]string{"": "{}", "null": "{}", "\ufeff 0\n": "0", `"{\"a\":1}"`: `{"a":1}`, `["ä\n"]`: `["ä\n"]`, large: large} {
			f.Ask(harness.Invocation("echo"), body).Is(want)
		}
		for _, body := range []string{"{", "{} x", `"text"`, "\xff", strings.Repeat("[", 100_000)} {
			f.Ask(harness.Invocation("echo"), body).Fails(500, 4001, "JSON")
		}
		f.Register("later", object{"handler": "handlers.later"})
		f.Ask(harness.Invocation("later"), "1").Fails(500, 4002, "sys.exit()")
		f.Ask(harness.Invocation("later"), "", "X-Trace-Id: t").Is(`"t"`)
	})
	part("context", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("ctx", object{"cpu": "400.0", "memory": 256, "timeout": 30, "environment": object{"WORD": "w"}})
		f.Run("ctx", "None").Is(`""`)
		f.Run("ctx", `c.getTenantID(), c.getProjectID(), c.getPackage(), c.getFunctionName(), c.getVersion(), c.getAlias(), c.getCPUNumber(), c.getMemorySize(),`+
			`c.getRunningTimeInSeconds(), 0 < c.getRemainingTimeInMilliSeconds() <= 30000, c.getUserData("WORD"), c.getRequestID(), c.getAccessKey(),`+
			`"authorization" in c.get_invoke_property()`, "X-Trace-Id: t", "X-Access-Key: k", f.Token(),
		).Is(`["default","default","demo","ctx","latest","",400,256,30,true,"w","t","k",false]`)
		f.Run("ctx", "c.getCPUNumber(), c.getMemorySize()", "X-Instance-Cpu: 600", "X-Instance-Memory: 300").Is("[600,300]")
		f.Run("ctx", "1", `X-Instance-Custom-Resource: {"ssd":1}`).Fails(500, 4026, "ssd")
		f.Run("ctx", "1", "X-Instance-Cpu: much").Fails(400, 200400, "X-Instance-Cpu")

		const trace = "00-0af7651916cd43dd8448eb211c80319c-"
		a := f.Run("ctx", `c.getLogger().info("noted") or c.get_invoke_property()["traceparent"]`, "Traceparent: "+trace+"b7ad6b7169203331-01", "X-Log-Type: Tail")
		require.Equal(t, a.Header.Get("Traceparent"), a.Field())
		require.Regexp(t, trace+".{16}-01", a.Field())
		log, _ := base64.StdEncoding.DecodeString(a.Header.Get("X-Log-Result"))
		require.Contains(t, string(log), "0af7651916cd43dd8448eb211c80319c] noted")
	})
	part("handlers use the cluster and each other", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("callee", nil)
		for _, storage := range []string{"local", "copy"} {
			f.Register(storage, object{"storageType": storage, "environment": object{"WORD": "w"}, "concurrentNum": 1})
			f.Run(storage, "use_cluster()").Is(`["hello w",2,"value"]`)
		}
		f.Run("local", `__import__("functionsdk").Function("callee", c).invoke({"run": "[c.get_trace_id()]"}).get()`, "X-Trace-Id: t").Is(`["t"]`)
		f.Run("local", `yr.get(yr.Function("nobody").invoke({}))`).Fails(500, 4002, "no function")

		f.Register("", object{"name": "0-demo-lib", "kind": "yrlib", "storageType": "copy", "environment": object{"WORD": "library"}})
		require.Equal(t, "hello library",
			f.Run("callee", `yr.init(yr.Config(function_id="sn:cn:yrk:default:function:0-demo-lib:$latest")) and yr.get(nested.invoke())`).Field())
	})
	part("versions and aliases", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		const at, word = functionsAt + "/0@demo@ver", `os.environ["WORD"] + c.getAlias()`
		first := f.Register("ver", object{"environment": object{"WORD": "one"}})
		f.Ask("POST "+functionsAt, f.Describe("ver", nil)).Fails(400, 4101, "exists")
		f.Ask("POST "+at+"/versions", object{"revisionId": first, "versionNumber": "v1"}).OK()
		f.Ask("POST "+at+"/versions", object{"revisionId": first}).Fails(400, 4114, "v1")

		old := f.Begin("ver", `hold("old") and `+word)
		f.Marks("old", 1)
		second := f.Ask("PUT "+at, object{"revisionId": first, "environment": object{"WORD": "two"}}).Field("function", "revisionId")
		f.Ask("PUT "+at, object{"revisionId": first}).Fails(400, 4134, second)
		f.Run("ver", word).Is(`"two"`)
		f.Free("old")
		(<-old).Is(`"one"`)
		f.Ask("POST "+at+"/versions", object{"revisionId": second, "versionNumber": "v2"}).OK()

		weights := []object{{"functionVersionUrn": demoURN + "ver:v1", "weight": 75}, {"functionVersionUrn": "v2", "weight": 25}}
		f.Ask("POST "+at+"/aliases", object{"name": "A", "routingconfig": weights[:1]}).Fails(400, 4103, "75")
		f.Ask("POST "+at+"/aliases", object{"name": "A", "routingconfig": weights}).OK()
		said, inSession := map[string]int{}, map[string]int{}
		for range 8 {
			said[f.Run("ver:A", word).Field()]++
		}
		for range 4 {
			inSession[f.Run("ver:A", word, `X-Instance-Session: {"sessionID":"s","sessionTTL":60}`).Field()]++
		}
		require.Equal(t, map[string]int{"oneA": 6, "twoA": 2}, said)
		require.Len(t, inSession, 1)
		f.Ask("PUT "+at+"/aliases/A", object{"functionVersion": "v1", "routingRules": object{"rules": []string{"age:>:17"}, "grayVersion": "v2"}}).OK()
		f.Run("ver:A", word, `X-Invoke-Alias: {"age":18}`).Is(`"twoA"`)
		f.Run("ver:!A", word, "X-Invoke-Alias: age=17").Is(`"oneA"`)
		require.Equal(t, "rule", f.Ask("GET "+at+"/aliases", nil).Field("aliases", 0, "routingType"))

		require.Equal(t, "v2", f.Ask("GET "+at+"/versions?pageIndex=2&pageSize=2", nil).Field("functions", 0, "versionNumber"))
		require.Equal(t, "3", f.Ask("GET /admin/v1/functions?name=@ver", nil).Field("result", "total"))
		f.Ask("GET "+at, nil, "X-Tenant-Id: other").Fails(400, 4115, "other")
		f.Ask("DELETE "+at+"?versionNumber=v1", nil).Fails(400, 4105, "alias A")
		f.Ask("DELETE "+at+"/aliases/A", nil).Is("{}")
		f.Ask("DELETE "+at+"?versionNumber=v1", nil).Is("{}")
		f.Ask("GET "+at+"?versionNumber=v1", nil).Fails(400, 4116, "v1")
		f.Ask("GET "+at+"/aliases/A", nil).Fails(400, 4117, "A")
		f.Run("ver:v1", "1").Fails(500, 150424, `no version or alias "v1"`)
		f.Run("ver:A", "1").Fails(500, 150424, `no version or alias "A"`)
		f.Ask("DELETE "+at, nil).Is("{}")
		f.Run("ver:v2", "1").Fails(500, 150424, "no function")
	})
	part("bad descriptions", func(t *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		for text, wrong := range map[string]object{
			"0@SERVICE@FUNCTION": {"name": "hello"}, "runtime": {"runtime": "cobol"}, "minInstance is 3": {"minInstance": 3, "maxInstance": 2},
			"no whole number": {"cpu": 0.5}, "absolute": {"codePath": "code"}, "storageType": {"storageType": "s3"}, "never uploaded": {"codePath": "ds://no.zip"},
			"concurrentNum is 501": {"concurrentNum": 501}, "4096": {"environment": object{"A": strings.Repeat("a", 4096)}},
		} {
			f.Ask("POST "+functionsAt, f.Describe("bad", wrong)).Fails(400, 4104, text)
		}
		f.Ask("POST "+functionsAt, "{").Fails(400, 121052, "JSON")
		require.NoError(t, os.WriteFile(filepath.Join(f.Code, "broken.py"), []byte("\n\ndef (\n"), 0o600))
		for handler, text := range map[string]string{"broken.f": "broken.py, line 3", "none.f": "No module named", "handlers.mark": "(event, context)", "f": "MODULE.FUNCTION"} {
			f.Ask("POST "+functionsAt+"?check=1", f.Describe("bad", object{"handler": handler})).Fails(400, 4001, text)
		}
		f.Register("bad", object{"handler": "broken.f"})
		f.Run("bad", "1").Fails(500, 4001, "broken.py, line 3")
	})
	part("who needs the token", func(_ *testing.T, _ *harness.Cluster, f *harness.Frontend) {
		f.Register("closed", nil)
		f.Register("open", object{"public": true})
		for _, untrusted := range []string{"X-Forwarded-For: 192.0.2.1", "Origin: http://page.test", "Sec-Fetch-Site: cross-site", "Host: rebound.test"} {
			f.Run("closed", "1", untrusted).Fails(401, 200401, "token")
			f.Run("unknown", "1", untrusted).Fails(401, 200401, "token")
			f.Run("closed", "1", untrusted, f.Token()).Is("1")
			f.Run("open", "1", untrusted).Is("1")
			f.Run("open", "1", untrusted, "X-Invoke-Type: async").Fails(401, 200401, "X-Invoke-Type")
			f.Ask("POST "+functionsAt, f.Describe("mine", nil), untrusted).Fails(401, 1014, "token")
			f.Ask("GET /apps/../yr/v1/config", nil, untrusted).Fails(401, 200401, "token")
		}
		f.Run("closed", "1", "Sec-Fetch-Site: same-origin").Is("1")
		f.Ask("GET "+functionsAt, nil, "Sec-Fetch-Site: same-origin").Fails(401, 1014, "token")
	})
	part("what an operator sees", func(t *testing.T, c *harness.Cluster, f *harness.Frontend) {
		f.Register("seen", object{"maxInstance": 1, "concurrentNum": 1})
		failed := f.Run("seen", "1/0").Header.Get("X-Request-Id")
		require.Regexp(t, `(?s)division by zero.*handlers.py`, c.MustYr("why", failed))
		first := f.Begin("seen", `hold("seen")`, "X-Trace-Id: first")
		f.Marks("seen", 1)
		second := f.Begin("seen", "c.get_instance_id()", `X-Trace-Id: sec"ond`)
		f.Until("seen", queuedAre(1))
		require.Contains(t, c.MustYr("why", "first"), "running")
		require.Contains(t, c.MustYr("why", `sec"ond`), "maxInstance is 1")
		require.Contains(t, c.MustYr("why", "demo/seen"), "1 requests run, 1 wait")
		metrics, label := f.Ask("GET /metrics", nil, f.Token()).OK(), `{function_name="`+demoURN+`seen:latest"`
		for _, line := range []string{`invocations_total%s,http_code="500"} 1`, "invocation_duration_seconds_count%s} 1", "queue_length%s} 1", "cold_starts_total%s} 1"} {
			require.Contains(t, metrics, "function_"+fmt.Sprintf(line, label))
		}
		f.Free("seen")
		(<-first).OK()
		instance := (<-second).Field()
		harness.Eventually(t, "the access log", func() (bool, string) {
			text, _ := os.ReadFile(filepath.Join(c.Session.Dir.Logs(), string(c.Session.Node)+"-access.log"))
			return strings.Count(string(text), "@seen:") == 3 && strings.Contains(string(text), `"trace":"sec\"ond"`), string(text)
		})
		require.Contains(t, c.MustYr("logs", instance), "ZeroDivisionError")
		require.Equal(t, instance, f.Ask("GET /api/instances?instance_id="+instance, nil).Field(0, "id"))
		f.Ask("POST /frontend/v1/instance/kill", object{"instanceID": instance}).OK()
		f.Until("seen", instancesAre(0))
	})
}

func TestServicesOfAFileKeepTheirVersionsOverARestart(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	code := harness.Folder(t, map[string]string{"app.py": "def f(event, context): return context.getVersion()\ndef end(): open(__file__ + '.end', 'w')"})
	file := filepath.Join(code, "services.yaml")
	require.NoError(t, os.WriteFile(file, []byte(
		"- {service: demo, kind: faas, functions: {file: {runtime: python3, handler: app.f, preStopHandler: app.end, minInstance: 1, codePath: "+code+"}}}"), 0o600))
	c := harness.Start(t, "-p", file, "-s", fmt.Sprint("values.frontend.port=", busy.Addr().(*net.TCPAddr).Port))
	f := c.Frontend()
	require.Contains(t, c.MustYr("status"), "frontend: "+f.Address)
	f.Until("file", instancesAre(1))
	const at = functionsAt + "/0@demo@file"
	f.Ask("POST "+at+"/versions", object{"revisionId": f.Ask("GET "+at, nil).Field("function", "revisionId"), "versionNumber": "v1"}).OK()
	f.Ask("PUT "+at+"/aliases/live", object{"functionVersion": "v1"}).OK()
	c.Stop()
	require.FileExists(t, filepath.Join(code, "app.py.end"))

	c.MustStart("-p", file, "-s", "values.frontend.enable_function_token_auth=true")
	f = c.Frontend()
	f.Run("file:live", "").Fails(401, 200401, "token")
	f.Run("file:live", "", f.Token()).Is(`"v1"`)
}
