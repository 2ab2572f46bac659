package test

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/gorilla/websocket"
	"github.com/stretchr/testify/require"

	"yr/pkg/audit"
	"yr/pkg/packages"
	"yr/pkg/tokens"
	"yr/pkg/yr"
	"yr/test/harness"
)

// tenantProgram makes one of everything with a tenant's token, over TCP. Every name and value has the tenant's name in it.
const tenantProgram = `
import json
from dataclasses import dataclass
from yr import actors

address, token, me = sys.argv[1:]
with fails(Exception, "the token is for tenant " + me):
    yr.init(yr.Config(server_address=address, auth_token=token, in_cluster=False, enable_tls=False, tenant_id="default"))
yr.init(yr.Config(server_address=address, auth_token=token, in_cluster=False, enable_tls=False))
yr.kv_write("secret", me.encode())
producer = yr.create_stream_producer("stream-" + me, yr.ProducerConfig())

@yr.instance
class Keeper:
    def hold(self):
        print("kept by", me, flush=True)
        time.sleep(600)

    def up(self):
        return 1

@yr.task(name="task-" + me, project="project-" + me, cpu=300, memory=128)
def task(n):
    print("task of", me)
    return n + 1

@dataclass
class State:
    n: int = 0

class Base(actors.Actor[State]):
    message_attempts = 1

    @actors.topic("topic-" + me)
    def add(self, n: int) -> int:
        self.state.n += n
        return self.state.n

    def fail(self) -> None:
        raise ValueError(me)

Counter = type("Counter-" + me, (Base,), {})
keeper = Keeper.options(yr.InvokeOptions(name="keeper", cpu=300, memory=128)).invoke()
yr.get(keeper.up.invoke())
call, value, run = keeper.hold.invoke(), yr.put(me), task.start(1)
assert run.result() == 2
actors.register(Counter, cpu=300, memory=128)
assert Counter.named("one").add(5) == 5
say("made", json.dumps({"task": run.id, "call": call.id, "object": value.id}))
input()
assert yr.kv_read("secret") == me.encode()
say("kept")
with fails(Exception, "revoked"):
    yr.get(call)
say("ended")
os._exit(0)
`

type tenant struct {
	name                    string
	developer, viewer, user tokens.Issued
	program                 *harness.Program
	ids                     map[string]string
}

func (of *tenant) urn() string { return "sn:cn:yrk:" + of.name + ":function:0@demo@f:latest" }

func withToken(c *harness.Cluster, token tokens.Issued, args ...string) harness.Result {
	return c.Command(append([]string{"env", "YR_TOKEN=" + token.Text}, args...)...).Wait()
}

func settle(t *testing.T, c *harness.Cluster, d described, name string) *tenant {
	issue := func(role tokens.Role) tokens.Issued { return c.Issue(yr.Tenant(name), role, 0) }
	of := &tenant{name: name, developer: issue(tokens.Developer), viewer: issue(tokens.Viewer), user: issue(tokens.User)}
	of.program = c.Python(tenantProgram, d.Address, of.developer.Text, name)
	own := harness.As(of.developer)
	d.Ask("POST "+harness.FunctionsPath, d.Describe("f", harness.JSON{"cpu": 300, "memory": 128, "environment": harness.JSON{"PASSWORD": "hidden-" + name}}), own).OK()
	d.Ask("POST /yr/v1/jobs", yr.Submission{ID: "job-" + name, Command: "echo job of " + name, Env: map[string]string{"PASSWORD": "hidden-" + name}}, own).OK()
	d.Ask("PUT /api/packages/ds/code-"+name, harness.Zip(map[string]string{"a": name}), own).OK()
	_, made, _ := strings.Cut(of.program.Says("}"), "made ")
	require.NoError(t, json.NewDecoder(strings.NewReader(made)).Decode(&of.ids))
	instance := d.Ask("GET /yr/v1/why/keeper", nil, own).Field("id")
	of.ids["instance"], of.ids["worker"] = instance, d.Ask("GET /yr/v1/worker/"+instance, nil, own).Field("worker")
	of.ids["job"] = d.Ask("GET /yr/v1/objects", nil, own).Field("items", 0, "job")
	of.ids["queue"] = d.Ask("GET /yr/v1/tasks/functions?project=project-"+name+"&name=task-"+name, nil, own).Field("queue")
	accepted := d.Frontend.Ask("POST /invocations/"+name+"/demo/f/", harness.JSON{"run": "os.environ['PASSWORD']"}, harness.As(of.user), "X-Invoke-Type: async")
	of.ids["request"] = accepted.Field("requestId")
	d.Ask("POST /actors/Counter-"+name+"/one/fail?stored", "", own).OK()
	harness.Eventually(t, "a dead letter", func() (bool, string) {
		a := d.Ask("GET /yr/v1/actors/dead-letters", nil, own)
		return strings.Contains(a.Body, "Counter-"+name), a.Body
	})
	return of
}

func TestTenants(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	c.MustYr(append([]string{"start", "--master"}, setAll("values.frontend.public_port=0", "values.cpu_num=16000", "values.memory_num=8000")...)...)
	c.Attach()
	d := describe(t, c)
	shop, bank := settle(t, c, d, "shop"), settle(t, c, d, "bank")
	as := harness.As(shop.developer)
	step := func(name string, run func(*testing.T, *harness.Cluster, described)) {
		t.Run(name, func(t *testing.T) { run(t, c.For(t), described{c.For(t).Frontend(), t, d.operations}) })
	}

	step("lists have only the tenant's own", func(t *testing.T, c *harness.Cluster, d described) {
		for path, own := range map[string]string{
			"/yr/v1/instances": "instance", "/yr/v1/workers": "worker", "/yr/v1/calls": "call", "/yr/v1/objects": "object", "/yr/v1/tasks": "task",
			"/yr/v1/streams": "", "/yr/v1/functions": "", "/yr/v1/services": "", "/yr/v1/services?local=1": "", "/yr/v1/jobs": "", "/api/jobs/": "", "/yr/v1/tasks/projects": "",
			"/actors": "", "/yr/v1/actors/dead-letters": "", "/api/instances": "", "/instance-manager/query-tenant-instances": "", harness.FunctionsPath: "",
		} {
			body := d.Ask("GET "+path, nil, harness.As(shop.viewer)).OK()
			require.Contains(t, body, cmp.Or(shop.ids[own], "shop"), path)
			require.NotContains(t, body, "hidden-", "%s shows a viewer no variables", path)
			require.NotContains(t, body, "bank", path)
			for _, kind := range []string{"instance", "worker", "call", "object", "task"} {
				require.NotContains(t, body, bank.ids[kind], path)
			}
			d.Ask("GET "+path, nil, d.Token())
		}
		d.Ask("GET /yr/v1/instances?"+strings.Repeat("a&", 9998)+"a", nil, as).Fails(http.StatusBadRequest, int(yr.ParamInvalid), "more than 100 parameters")
		require.Contains(t, d.Ask("GET "+harness.FunctionsPath, nil, as).Body, "hidden-shop")
		require.Contains(t, d.Ask("GET /yr/v1/calls", nil, d.Token()).Body, bank.ids["call"])
	})

	step("what is named is reached only by its tenant", func(t *testing.T, c *harness.Cluster, d described) {
		for _, row := range [][2]string{
			{"GET /yr/v1/why/{call}"}, {"GET /yr/v1/why/{object}"}, {"GET /yr/v1/logs/{worker}"}, {"GET /yr/v1/logs/{instance}"}, {"GET /yr/v1/why/{urn}"},
			{"GET /yr/v1/jobs/job-{name}?tenant={name}"}, {"GET /api/instances?tenant_id={name}"}, {"GET /yr/v1/streams?tenant=&tenant={name}"},
			{"GET " + harness.FunctionsPath + "/{urn}"}, {"GET /admin/v1/functions/{urn}/versions"}, {"GET " + harness.FunctionsPath + "/{urn}/session-contexts"},
			{"GET " + harness.FunctionsPath + "/{name}%2Fdemo%2Ff/session-contexts"},
			{"GET " + harness.FunctionsPath + "/reserve-instance", `{"FUNCNAME": "{urn}"}`},
			{"POST /invocations/{name}/demo/f/", `{"run": "1"}`}, {"POST " + harness.FunctionsPath + "/{urn}/invocations", `{"run": "1"}`},
			{"GET " + harness.FunctionsPath + "/async-results/{request}"},
			{"POST /yr/v1/jobs", `{"tenant": "{name}", "command": "true"}`},
			{"GET /yr/v1/tasks/{task}?steps"}, {"GET /yr/v1/tasks/{task}/log"}, {"GET /yr/v1/tasks/{task}/steps"}, {"POST /yr/v1/tasks/wait", `{"ids": ["{task}"]}`},
			{"GET /yr/v1/tasks/{task}/items"},
			{"GET /yr/v1/tasks/{task}/next-event?name=e"}, {"POST /yr/v1/tasks/functions/resume", `{"queue": {queue}}`}, {"POST /yr/v1/tasks/move", `{"ids": ["{task}"]}`},
			{"POST /yr/v1/tasks", `{"queue": {queue}, "inputs": [""], "delay": 600}`}, {"POST /yr/v1/tasks/values", `{"queue": {queue}, "value": "eA=="}`},
			{"GET /yr/v1/tasks/functions?project=project-{name}&name=task-{name}"}, {"PATCH /yr/v1/tasks/projects", `{"name": "project-{name}", "retention": 999}`},
			{"GET /actors/Counter-{name}"}, {"GET /actors/Counter-{name}/one"}, {"POST /actors/Counter-{name}/one/add", "1"}, {"GET /actors/Counter-{name}/one/history"},
			{"GET /yr/v1/actors/dead-letters?system=Counter-{name}"},
		} {
			for _, of := range []*tenant{shop, bank} {
				names := []string{"{name}", of.name, "{urn}", of.urn()}
				for kind, id := range of.ids {
					names = append(names, "{"+kind+"}", id)
				}
				fill := strings.NewReplacer(names...).Replace
				a := d.Ask(fill(row[0]), fill(row[1]), as)
				want := map[*tenant]int{shop: http.StatusOK, bank: http.StatusForbidden}[of]
				if of == bank && strings.Contains(row[0], "Counter") { // the name means a class of the shop
					want = http.StatusNotFound
				}
				require.Equal(t, want, a.Status, "%s: %s", fill(row[0]), a.Body)
			}
		}
		for request, body := range map[string]string{
			"POST /frontend/v1/instance/kill":                                               `{"instanceID": "` + bank.ids["instance"] + `"}`,
			"POST /api/sandbox/v1/sandboxes/" + bank.ids["instance"] + "/commands/1/output": "",
			"POST /yr/v1/output/" + bank.ids["job"]:                                         "",
			"DELETE " + harness.FunctionsPath + "/" + bank.urn():                            "",
			"POST /yr/v1/tasks/" + bank.ids["task"] + "/cancel":                             "",
			"GET /yr/v1/tasks/" + bank.ids["task"] + "/stream":                              "",
			"GET /yr/v1/tasks/" + bank.ids["task"] + "/reply":                               "",
			"DELETE /yr/v1/tasks/projects?name=project-bank":                                "",
			"POST /yr/v1/tasks/functions?":                                                  `{"function": {"project": "new", "name": "mine", "environment": {"tenant": "bank"}}}`,
			"PUT /actors?&":                                                                 `{"code": {"tenant": "bank"}}`,
		} {
			d.Ask(request, body, as).Fails(http.StatusForbidden, int(yr.Unauthorized), "the token is for tenant shop")
		}
		for _, request := range []string{"GET /yr/v1/jobs/job-bank", "GET /api/packages/ds/code-bank", "DELETE /api/packages/ds/code-bank", "GET /yr/v1/why/nothing"} {
			require.Equal(t, http.StatusNotFound, d.Ask(request, nil, as).Status, request)
		}
		require.Contains(t, d.Ask("GET /yr/v1/logs/keeper", nil, harness.As(bank.viewer)).Body, "kept by bank", "both have an instance of that name")
		require.Contains(t, d.Ask("GET /yr/v1/logs/keeper", nil, as).Body, "kept by shop")
		d.Ask("DELETE /yr/v1/actors/dead-letters?all", nil, as).Is(`{"count": 1}`)
		require.Contains(t, d.Ask("GET /yr/v1/actors/dead-letters", nil, d.Token()).Body, "Counter-bank")

		d.Ask("DELETE /actors/Counter-bank", nil, harness.As(bank.developer)).OK()
		require.Equal(t, http.StatusForbidden, d.Ask("GET /actors/Counter-bank/one", nil, as).Status, "its states are still the bank's")
		d.Ask("GET /actors/Counter-bank", nil, harness.As(bank.viewer)).OK()
	})

	step("a user sends data, and nothing that runs code", func(t *testing.T, _ *harness.Cluster, d described) {
		user, pickle := harness.As(shop.user), []byte("\x80\x05K\x01.")
		start := func(input []byte) harness.Answer {
			return d.Ask("POST /yr/v1/tasks", harness.JSON{"queue": json.Number(shop.ids["queue"]), "inputs": [][]byte{input}}, user)
		}
		id := start([]byte("[[41], {}]")).Field(0)
		harness.Eventually(t, "the task's result", func() (bool, string) {
			a := d.Ask("POST /yr/v1/tasks/wait", harness.JSON{"ids": []string{id}, "seconds": 5}, user)
			return strings.Contains(a.Body, `"output":"NDI="`), a.Body
		})
		for _, a := range []harness.Answer{
			start(pickle), d.Ask("POST /yr/v1/tasks/"+id+"/events", harness.JSON{"name": "e", "value": pickle}, user),
			d.Ask("POST /actors/Counter-shop/one/add", `{"@type": "yr.Noted", "value": 1, "notes": {"is": "builtins.int"}}`, user),
		} {
			a.Fails(http.StatusForbidden, int(yr.Unauthorized), "the role user may send only")
		}
		d.Ask("POST /actors/Counter-shop/one/add", "1", user).OK()
	})

	step("a package that two have uploaded stays until both have deleted it", func(t *testing.T, c *harness.Cluster, d described) {
		zip := harness.Zip(map[string]string{"a": "common"})
		path := "/api/packages/" + strings.Replace(packages.URIOf([]byte(zip)), "://", "/", 1)
		d.Ask("PUT "+path, zip, as).OK()
		d.Ask("PUT "+path, zip, harness.As(bank.developer)).OK()
		d.Ask("DELETE "+path, nil, as).OK()
		d.Ask("GET "+path, nil, harness.As(bank.developer)).OK()
		require.Equal(t, http.StatusNotFound, d.Ask("GET "+path, nil, as).Status)
	})

	step("each tenant has its own package of a name", func(t *testing.T, c *harness.Cluster, d described) {
		const uri, missing = "ds://code-bank", "tenant shop has not uploaded it"
		job := yr.Submission{ID: "reader", Command: "cat a", WorkingDir: uri}
		require.Contains(t, d.Ask("POST /yr/v1/jobs", job, as).Body, missing)
		require.Contains(t, d.Ask("POST "+harness.FunctionsPath, d.Describe("g", harness.JSON{"codePath": uri}), as).Body, missing)
		d.Ask("PUT /api/packages/ds/code-bank", harness.Zip(map[string]string{"a": "shop"}), as).OK()
		for _, of := range []*tenant{shop, bank} {
			d.Ask("POST /yr/v1/jobs", job, harness.As(of.developer)).OK()
			require.Equal(t, of.name, strings.TrimSpace(c.MustYr("job", "logs", "reader", "--follow", "--token", of.viewer.Text)))
		}
		d.Ask("DELETE /api/packages/ds/code-bank", nil, as).OK()
		d.Ask("GET /api/packages/ds/code-bank", nil, harness.As(bank.developer)).OK()
	})

	step("calls", func(t *testing.T, c *harness.Cluster, d described) {
		user, call := harness.As(shop.user), "POST /invocations/shop/demo/f/"
		d.Ask("POST "+harness.FunctionsPath, d.Describe("site", harness.JSON{"handler": "webapps:fast", "hosts": []string{"shop.example"}}), as).OK()
		d.Ask("POST "+harness.FunctionsPath, d.Describe("open", harness.JSON{"public": true}), harness.As(bank.developer)).OK()
		for _, f := range []*harness.Frontend{d.Frontend, gatewayAt(c, endpointsOf(t, c).PublicURL, nil)} {
			seen := f.Ask(call+"?token="+shop.user.Text, harness.JSON{"run": "repr(vars(c))"}, user, "X-Auth: "+shop.user.Text, "Cookie: iam_token="+shop.user.Text).OK()
			require.NotContains(t, seen, shop.user.Text)
			f.Ask("GET /apps/demo/site/docs", nil, "Cookie: iam_token="+shop.user.Text).OK()
			f.Ask("GET /apps/shop@demo/site/docs", nil, harness.As(bank.user)).Fails(http.StatusForbidden, 200403, "tenant bank")
			f.Ask("POST /shop/demo/f/", "{}", harness.As(bank.user)).Fails(http.StatusForbidden, 200403, "tenant bank")
			f.Ask(call, "{}", user, "X-Invoke-Type: async", "X-Webhook-Url: http://"+d.Address).Fails(http.StatusForbidden, 200403, "role developer")
			f.Ask("POST /invocations/bank/demo/open/", harness.JSON{"run": "1"}, user).Is("1")
			f.Ask("GET "+harness.FunctionsPath+"/async-results/"+shop.ids["request"], nil, user).OK()
			socket, answer, err := (&websocket.Dialer{Subprotocols: []string{shop.user.Text}}).Dial("ws://"+f.Address+"/apps/demo/site/talk", nil)
			require.NoError(t, err)
			require.Equal(t, shop.user.Text, answer.Header.Get("Sec-WebSocket-Protocol"))
			require.NoError(t, socket.Close())
		}
		public := gatewayAt(c, endpointsOf(t, c).PublicURL, nil)
		public.Ask("GET /docs", nil, "Host: shop.example", "Cookie: iam_token="+shop.user.Text).OK()
		require.Equal(t, http.StatusUnauthorized, public.Ask("GET /docs", nil, "Host: shop.example").Status)
		require.Contains(t, public.Ask("GET /yr/v1/jobs", nil, as).Body, "only calls")
	})

	step("commands mean the token's tenant", func(t *testing.T, c *harness.Cluster, d described) {
		bin, at := harness.Binary(t), "--address="+d.Address
		yrcli := filepath.Join(t.TempDir(), "yrcli")
		require.NoError(t, os.Symlink(bin, yrcli))
		for _, row := range []struct {
			token tokens.Issued
			says  string
			args  []string
		}{
			{shop.developer, "/invocations/shop/demo/echo/", []string{bin, "deploy", d.Code + "/handlers.py:echo", "--name", "demo/echo", at}},
			{shop.user, "42", []string{bin, "invoke", "demo/echo", "42", at}},
			{shop.user, "43", []string{yrcli, "--server-address", d.Address, "invoke", "-f", "demo@echo", "--payload", "43"}},
			{shop.user, "user of tenant shop", []string{bin, "token", "whoami", at}},
			{shop.user, "user of tenant shop", []string{yrcli, "token-auth", "--token", shop.user.Text, "--iam-address", d.Address}},
			{shop.viewer, "job of shop", []string{bin, "job", "logs", "job-shop", "--follow", at}},
			{shop.viewer, "task-shop", []string{bin, "tasks", "list", at}},
			{shop.viewer, shop.urn(), []string{bin, "why", "demo/f", at}},
		} {
			r := withToken(c, row.token, row.args...)
			require.Zero(t, r.Code, r)
			require.Contains(t, r.Out, row.says)
		}
		require.Contains(t, withToken(c, shop.viewer, bin, "undeploy", "demo/echo", at).Err, "the role viewer may not")
		require.Contains(t, c.Yr("token", "list", "--token", shop.viewer.Text).Err, "token may not use")
		require.Contains(t, withToken(c, shop.viewer, bin, "undeploy", "demo/echo", "--log-dir-prefix", c.Prefix).Err, "the role viewer may not")
		c.Run(`
from yr.datasystem import KVClient
developer, user, address = sys.argv[1:]
kv = KVClient(token=developer)
kv.init()
assert kv.get(["secret"]) == [b"shop"]
with fails(RuntimeError, "is for tenant shop"):
    KVClient(token=developer, tenant_id="bank").init()
with fails(RuntimeError, "role developer"):
    KVClient(token=user).init()
with fails(Exception, "role user may not open a session"):
    yr.init(yr.Config(server_address=address, auth_token=user, in_cluster=False, enable_tls=False))
`, shop.developer.Text, shop.user.Text, d.Address)
	})

	step("the audit log", func(t *testing.T, c *harness.Cluster, d described) {
		var page audit.Page
		require.NoError(t, json.Unmarshal([]byte(d.Ask("GET /yr/v1/audit?limit=1000", nil, as).OK()), &page))
		var lines []string
		for _, e := range page.Items {
			require.Equal(t, []any{shop.name, false}, []any{string(e.Tenant), strings.Contains(e.Path, "/invocations")})
			lines = append(lines, fmt.Sprint(strings.Replace(e.Who, shop.developer.ID, "developer", 1), " ", e.Method, " ", e.Path, " ", e.Subject, " ", e.Status))
		}
		require.Subset(t, lines, []string{
			"developer POST " + harness.FunctionsPath + " " + shop.urn() + " 200", "developer POST /yr/v1/jobs job-shop 200",
			"developer POST /yr/v1/tasks/functions project-shop/task-shop 200", "developer DELETE /yr/v1/tasks/projects?name=project-bank  403",
		})
		c.MustYr("token", "create", "--tenant", "shop", "--role", "viewer", "--name", "\x1b[31mred")
		shown := c.MustYr("audit") + c.MustYr("token", "list")
		require.Contains(t, shown, fmt.Sprint("uid ", os.Getuid()))
		require.Contains(t, shown, "(viewer of shop)")
		require.NotContains(t, shown, "\x1b")
	})

	step("revoking a token ends its streams and sessions", func(t *testing.T, c *harness.Cluster, d described) {
		for _, of := range []*tenant{shop, bank} {
			of.program.Tell("")
			of.program.Says("kept")
			log, err := d.Open(t.Context(), "GET /yr/v1/logs/keeper?follow=1", nil, harness.As(of.viewer))
			require.NoError(t, err)
			lines := bufio.NewReader(log.Body)
			_, err = lines.ReadString('\n')
			require.NoError(t, err)
			c.MustYr("token", "revoke", of.viewer.ID)
			_, err = io.ReadAll(lines)
			require.ErrorIs(t, err, io.ErrUnexpectedEOF)
			c.MustYr("token", "revoke", of.developer.Text)
			require.Equal(t, fmt.Sprint("uid ", os.Getuid()), d.Ask("GET /yr/v1/audit", nil, d.Token()).Field("items", 0, "who"))
			of.program.Says("ended")
			of.program.MustEnd()
		}
		harness.Eventually(t, "the log of an instance that has ended", func() (bool, string) {
			a := d.Ask("GET /yr/v1/instances", nil, d.Token())
			return !strings.Contains(a.Body, shop.ids["instance"]), a.Body
		})
		require.Contains(t, d.Ask("GET /yr/v1/logs/"+shop.ids["instance"], nil, harness.As(c.Issue("shop", tokens.Viewer, 0))).Body, "kept by shop")
	})
}

func TestTokensExpireAndSurviveRestarts(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	f := c.Frontend()
	required := f.Ask("GET /iam-server/v1/token/require", nil, f.Token(), "X-Tenant-ID: shop", "X-Role: user", "X-TTL: 0")
	kept, gone := "X-Auth: "+required.Header.Get("X-Auth"), c.Issue("shop", tokens.User, 0)
	f.Ask("GET /iam-server/v1/token/abandon", nil, "X-Auth: "+gone.Text).OK()
	f.Ask("GET /iam-server/v1/token/require", nil, f.Token(), "X-Tenant-ID: shop", "X-TTL: 604801").Fails(http.StatusBadRequest, int(yr.ParamInvalid), "7 days")

	var short tokens.Issued
	var stream *http.Response
	harness.Eventually(t, "a stream that begins before its token ends", func() (bool, string) {
		var err error
		short = c.Issue("shop", tokens.User, 2)
		stream, err = f.Open(t.Context(), "GET /serverless/v1/stream/subscribe", nil, harness.As(short), "X-Stream-Name: s")
		return err == nil && stream.StatusCode == http.StatusOK, fmt.Sprint(stream, err)
	})
	_, err := io.ReadAll(stream.Body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)

	check := func() {
		f := c.Frontend()
		require.Equal(t, "shop", f.Ask("GET /iam-server/v1/token/auth", nil, kept).Header.Get("X-Tenant-ID"))
		f.Ask("GET /api/jobs", nil, harness.As(gone)).Fails(http.StatusUnauthorized, int(yr.Unauthorized), "was revoked") // although the local user needs none
		f.Ask("GET /yr/v1/whoami", nil, harness.As(short)).Fails(http.StatusUnauthorized, int(yr.Unauthorized), "expired at")
		require.Contains(t, c.MustYr("audit"), "/token/abandon")
	}
	check()
	daemon := c.Child()
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	c.Restarted(daemon)
	check()
	c.Stop()
	c.MustStart()
	check()
}

func TestQuotas(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t, map[string]string{
		"good.json": `{"quotas": {"shop": {"max_instances": 2, "max_cpu": 1500}}}`, "bad.json": "{\"quotas\": {\n\"shop\": {\"max_gpu\": 1}}}",
	})
	r := harness.New(t).Yr("start", "--master", "--quota_config_file", dir+"/bad.json")
	require.NotZero(t, r.Code)
	require.Contains(t, r.Err, `bad.json (--quota_config_file): line 2: "max_gpu" is not a quota`)

	shared := t.TempDir() // the handlers and this test write to one folder
	c := harness.Start(t, "--quota_config_file", dir+"/good.json", "-s", fmt.Sprintf("values.tenants.writable_dirs=[%q]", shared))
	c.Run(`
yr.init(yr.Config(tenant_id="shop"))

@yr.instance
class Thing:
    def up(self):
        return 1

def make(cpu=500):
    thing = Thing.options(yr.InvokeOptions(cpu=cpu)).invoke()
    yr.get(thing.up.invoke())
    return thing

@yr.invoke
def pid():
    time.sleep(0.05)
    return os.getpid()

first = make(1000)
with fails(Exception, "1005", "tenant shop has the quota max_cpu=1500, uses 1000 and needs 600 more"):
    make(600)
second = make()
with fails(Exception, "max_instances=2, uses 2"):
    make(300)
with fails(Exception, "this worker alone needs 2000"):
    yr.get(pid.options(yr.InvokeOptions(cpu=2000)).invoke())
second.terminate(is_sync=True)
pid = pid.options(yr.InvokeOptions(cpu=300))
assert len(set(yr.get([pid.invoke() for _ in range(20)]))) == 1, "calls wait for the one worker that is left"
`)
	f, as := c.Frontend(), harness.As(c.Issue("shop", tokens.Developer, 0))
	require.NoError(t, os.Rename(f.Code, shared+"/code"))
	f.Code = shared + "/code"
	require.NoError(t, os.Chmod(f.Code, 0o777)) //nolint:gosec // the tenant may be another user
	f.Ask("POST "+harness.FunctionsPath, f.Describe("f", harness.JSON{"cpu": 1000, "concurrentNum": 1}), as).OK()
	done := make(chan harness.Answer)
	for range 2 {
		go func() { done <- f.Ask("POST /invocations/shop/demo/f/", harness.JSON{"run": "hold('held')"}, as) }()
	}
	harness.Eventually(t, "a request that waits for the quota", func() (bool, string) {
		a := f.Ask("GET /yr/v1/why/demo%2Ff", nil, as)
		return strings.Contains(a.Body, "max_cpu=1500, uses 1000"), a.Body
	})
	f.Free("held")
	(<-done).OK()
	(<-done).OK()
	c.Run(`
yr.init(yr.Config(tenant_id="bank"))
assert yr.get(yr.invoke(lambda: 1).options(yr.InvokeOptions(cpu=2000)).invoke()) == 1
`)
}
