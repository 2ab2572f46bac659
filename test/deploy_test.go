package test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const greeter = `
import os, time
word = "unprepared"

def init(context):
    global word
    word = os.environ["WORD"]

def handler(event, context):
    for line in event.get("lines", []):
        context.get_stream().write(line)
    time.sleep(event.get("sleep", 0))
    if "fail" in event:
        raise ValueError("\x1b[2Jas asked")
    return word + " " + event.get("name", os.environ.get("WORD", "nobody"))

def site(environ, start_response):
    import tiny
    start_response("200 OK", [])
    return [(tiny.SAYS + environ["PATH_INFO"]).encode()]
`

// commandLine runs a program with the words of a line. It must end with a status, and print what matches.
func commandLine(t *testing.T, run func(...string) harness.Result) func(line string, status int, pattern string) string {
	return func(line string, status int, pattern string) string {
		t.Helper()
		r := run(strings.Fields(line)...)
		require.Equal(t, status, r.Code, "%s", r)
		require.Regexp(t, pattern, r.Out+r.Err, line)
		require.NotContains(t, r.Err, "\x1b")
		return regexp.MustCompile(pattern).FindString(r.Out)
	}
}

func TestDeployFromTheCommandLine(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", fmt.Sprintf("values.packages.dir=%q", t.TempDir()))
	code := harness.Folder(t, map[string]string{"app.py": greeter, "bad.py": "\n\ndef handler(:", harness.WheelName: harness.Wheel()})
	yr, app := commandLine(t, c.Yr), "deploy "+code+"/app.py"
	post := func(url string) string {
		resp, err := http.Post(url, "application/json", strings.NewReader(`{"name":"Ada"}`)) //nolint:gosec // of this test's cluster
		require.NoError(t, err)
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return string(body)
	}

	url := yr(app+":handler --name demo/hello -e WORD=hello --initializer init --max 3", 0, `http://\S+/invocations/default/demo/hello/`)
	require.Equal(t, `"hello Ada"`, post(url))
	yr("list services", 0, `demo/hello +latest +default +event +\S+ +0 +3 +1`)
	yr("deploy "+code+"/bad.py --name demo/hello", 1, `bad\.py.{1,10}3`)
	yr(app+":nothing --name demo/hello", 1, "nothing")
	yr(app+" --timeout 0.5s", 2, "whole seconds")
	yr(`invoke demo/hello {"name":"Bob"}`, 0, `^"hello Bob"\n$`)
	yr(`invoke demo/hello {"fail":1}`, 1, `(?s)as asked.*\(code 4002\)\n$`)
	yr(`invoke demo/hello {"lines":["a","b"]} --stream`, 0, "^a\nb\n$")
	yr(`invoke demo/hello {"lines":["a"],"fail":1} --stream`, 1, "(?s)^a\n.*as asked")
	yr("invoke demo/hello -H nonsense", 1, "is no header")
	yr("result "+yr(`invoke demo/hello {"name":"later"} --async`, 0, "[0-9a-f]{32}"), 0, `^"hello later"\n$`)
	yr("result "+yr(`invoke demo/hello {"fail":1} --async`, 0, "[0-9a-f]{32}"), 1, "code 4002")
	yr("result none", 1, "no asynchronous call")

	yr("publish demo/hello v1", 0, "demo/hello:v1 is published")
	yr("publish demo/hello v2", 1, "4114")
	yr(app+" --name demo/hello", 0, "is deployed")
	yr("invoke demo/hello", 0, "unprepared nobody") // options that are left out are gone
	yr("publish demo/hello v2", 0, "v2")
	yr("alias demo/hello live v1=90 v2=20", 1, "100")
	yr("alias demo/hello live v1=90 v2=10", 0, "v1=90 v2=10")
	yr("alias demo/hello live v1 --rule user:=:ada --then v2", 0, "stands for")
	yr("alias demo/hello", 0, "live +v2 if user:=:ada, else v1")
	yr("invoke demo/hello:live", 0, "hello hello")
	yr("invoke demo/hello:live -H X-Invoke-Alias:user=ada", 0, "unprepared")
	yr("undeploy demo/hello:v1", 1, "alias live")
	yr("alias demo/hello live --delete", 0, "deleted")
	yr("undeploy demo/hello:v1", 0, "deleted")
	yr(`invoke demo/hello:v2 {"sleep":5} --timeout 1`, 1, "longer --timeout")
	yr("undeploy demo/hello", 0, "deleted")
	yr("invoke demo/hello:v2", 1, "150424")

	url = yr(app+":site --pip=--no-index --pip ./"+harness.WheelName, 0, `http://\S+:18\d{3}/`)
	require.Equal(t, "installed/cart", post(url+"cart"))

	var all map[string]any
	shown := yr(app+" -o json --tenant shop --cpu 400 --memory 200 --min 1 --concurrency 7 --timeout 2m --idle-time 5 --pre-stop app.py:init -e WORD=x "+
		"--public --idempotent --sessions", 0, "(?s).*")
	require.NoError(t, json.Unmarshal([]byte(shown), &all))
	require.Subset(t, all, map[string]any{
		"tenantId": "shop", "cpu": 400., "memory": 200., "minInstance": 1., "concurrentNum": 7., "timeout": 120., "idleTime": 5.,
		"public": true, "idempotent": true, "enableAgentSession": true, "extendedHandler": map[string]any{"initializer": "", "pre_stop": "app.init"},
	})

	c.Stop()
	require.NoError(t, os.RemoveAll(code))
	require.NoError(t, os.RemoveAll(filepath.Join(c.Session.DataDir, "code")))
	c.MustStart()
	yr("invoke app --tenant shop", 0, "unprepared x")
}

func TestDeployWithYrcliOverTLS(t *testing.T) {
	t.Parallel()
	c, dir := harness.New(t), t.TempDir()
	certs, program := filepath.Join(dir, "certs"), filepath.Join(dir, "yrcli")
	c.Command(harness.Binary(t), "cert", "init", "--dir", certs).MustEnd()
	c.Command(harness.Binary(t), "cert", "issue", "--dir", certs, "--host", "127.0.0.1", "n").MustEnd()
	c.MustStart("--token", harness.Token, "-s", "values.fs.tls.enable=true", "-s", fmt.Sprintf("values.fs.tls.base_path=%q", certs+"/n"))
	require.NoError(t, os.Symlink(harness.Binary(t), program))
	code := harness.Folder(t, map[string]string{
		"app.py": greeter, "f.json": `{"name":"0@demo@hello","runtime":"python3","kind":"faas","handler":"app.handler","maxInstance":"2"}`,
	})
	address := c.Address()
	yrcli := commandLine(t, func(args ...string) harness.Result {
		return c.Command(append([]string{
			"env", "-C", dir, "YR_JWT_TOKEN=" + harness.Token, program, "--server-address", address, "--user", "shop",
			"--ca-cert", certs + "/ca.crt", "--client-cert", certs + "/n/module.crt", "--client-key", certs + "/n/module.key",
		}, args...)...).Wait()
	})
	require.NotContains(t, yrcli("--help", 0, "(?s).*"), harness.Token)
	yrcli("run-spark", 2, "not part of yr")
	yrcli("deploy-language-rt --runtime=python3.99 --no-rootfs", 0, "needs no deployment")
	own := c.Command(harness.Python(t), "-c", "import sys; print('python%d.%d' % sys.version_info[:2])").MustEnd()
	yrcli("deploy-language-rt --runtime "+own, 0, "Successfully deployed FaaS language runtime function")
	yrcli("deploy-language-rt --runtime python3.11 --sdk --cpu=700 --environment.A=1", 0, "is deployed\nsucceed to deploy function: ")
	yrcli("query -f 0-defaultservice-py311", 0, `(?s)"cpu": 700.*"A": "1"`)

	deploy := "deploy --code-path " + code + " --function-json " + code + "/f.json"
	uri := yrcli(deploy, 0, `ds://code-\w+\.zip`)
	yrcli(deploy, 1, "4101")
	yrcli(deploy+" --update --skip-package", 0, "^sn:cn:yrk:shop:function:0@demo@hello:latest is deployed\nsucceed to update function: demo@hello")
	yrcli("publish -f demo@hello -v v1", 0, "published")
	yrcli(`invoke -f 0@demo@hello:v1 --payload {"name":"Ada"}`, 0, `"unprepared Ada"`)
	yrcli("async-result -r "+yrcli("async-invoke -f demo@hello", 0, "[0-9a-f]{32}"), 0, `"status": "(running|completed)"`)
	yrcli("list --page 3 --page-size 1", 0, `0@demo@hello +v1 .*\n1 of 3`)
	yrcli("query -i "+yrcli("list instance", 0, `(?m)^\S{20}`), 0, `"tenant": "shop"`)
	require.FileExists(t, filepath.Join(dir, yrcli("download "+uri, 0, `code-\S+`)))
	yrcli("download "+uri, 1, "exists")
	c.Run("yr.init(yr.Config(working_dir=sys.argv[1], tenant_id='shop'))\n"+
		"assert yr.get(yr.invoke(lambda: __import__('app').word).invoke()) == 'unprepared'", uri)

	yrcli("delete -f demo@hello -v v1", 0, "^demo/hello:v1 is deleted\n$")
	yrcli("clear "+uri, 1, "code of a registered function")
	yrcli("delete -f demo@hello", 0, uri+" is deleted")
	yrcli("query -f demo@hello", 1, "4115")
}
