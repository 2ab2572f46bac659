package test

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"yr/test/harness"
	"yr/test/harness/spawner"
	"yr/workloads/actors"
)

func TestHostsOfActorsComeAndGo(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer busy.Close()
	_, port, _ := net.SplitHostPort(busy.Addr().String())
	settings := []string{"-s", `values.actors.ports="` + port + `,0:1"`, "-s", "values.actors.timeout_seconds=4"}
	c, counter := harness.Start(t, settings...), spawner.Counter(t)
	require.Regexp(t, `actors: 127.0.0.1:\d+ \(calls back 1\)\n`, c.MustYr("status"))
	require.Equal(t, 7, c.Yr("actors", "run", "--", "sh", "-c", "exit 7").Code)
	call := func(action string) harness.Result { return c.Yr("actors", "call", "x", action, "--parent", "counter") }
	counts := func(action, want string) {
		t.Helper()
		r := call(action)
		require.Contains(t, r.Out, `"value":"`+want+`"`, r)
	}

	first := c.HostActors(counter)
	counts("add", "1")
	require.Contains(t, call("die").Err, "gave no whole answer")
	require.Equal(t, 137, first.Wait().Code)
	stopped := c.HostActors(counter)
	require.Contains(t, call("stop").Err, "did not answer within")
	h, other := c.HostActors(counter), c.HostActors(counter)
	counts("save", "2")
	caller, ran := spawner.Caller{Address: h.Proxy}, map[int]bool{}
	defer caller.Close()
	for range 100 {
		pid, err := caller.Call("y", "pid")
		require.NoError(t, err)
		ran[int(pid)] = true //nolint:gosec // a pid
	}
	require.Equal(t, map[int]bool{h.Own: true, other.Own: true}, ran)
	require.NoError(t, syscall.Kill(stopped.Own, syscall.SIGKILL))
	stopped.Wait()

	// Programs need not register again, and get their port back.
	child := c.Child()
	require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
	c.Restarted(child)
	counts("add", "3")
	c.Stop()
	c.MustStart(settings...)
	harness.Eventually(t, "the port", func() (bool, string) {
		n, _ := caller.Call("x", "get")
		return n == 3, ""
	})

	counts("save", "4")
	require.Contains(t, c.MustYr("actors", "list"), "counters/x")
	for line := range strings.Lines(c.MustYr("actors", "history", "x")) {
		if row := strings.Fields(line); strings.Contains(line, `"value":"2"`) {
			require.Contains(t, c.MustYr("actors", "restore", "x", "--at", row[1]), "state of revision "+row[0])
		}
	}
	counts("get", "2")
	require.Contains(t, c.Yr("actors", "restore", "x", "--revision", "99").Err, "no revision 99")
	c.MustYr("actors", "delete", "counters/x")
	counts("add", "1")
	actorsOverHTTP(t, c)
}

func actorsOverHTTP(t *testing.T, c *harness.Cluster) {
	file := protodesc.ToFileDescriptorProto(wrapperspb.File_google_protobuf_wrappers_proto)
	file.Package = new("shop")
	set, _ := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{file}})
	require.Contains(t, c.MustYr("actors", "schema", harness.Folder(t, map[string]string{"set": string(set)})+"/set"), "shop.BoolValue")
	address := c.Address()
	for _, row := range []struct {
		request, body, header string
		status                int
		says                  string
	}{
		{"POST /counters/x/add", `{"@type": "shop.BoolValue", "value": true}`, "", 200, `"2"`},
		{"POST /counters/x/add", `{"@type": "shop.Other", "@bytes": "CAE="}`, "", 200, `"3"`},
		{"POST /counters/x/add", `{"@type": "shop.Other"}`, "", 400, "yr actors schema"},
		{"POST /counters/x/add", `{"@type": "shop.BoolValue", "valeu": true}`, "", 400, "valeu"},
		{"POST /counters/x/add", `{`, "", 400, "not JSON"},
		{"POST /counters/x/add", strings.Repeat("1", actors.MaxValue+1), "", 413, "too large"},
		{"POST /counters/x/add?delay=NaN", "", "", 400, "delay"},
		{"POST /counters/x/ad", "", "", 404, "it has add, save"},
		{"POST /counters/z/add?wait=0.001", "", "", 404, "no such actor"},
		{"POST /countres/x/add?wait=0.001", "", "", 404, "registered this system"},
		{"POST /counters/%1b/add", "", "", 400, "control characters"},
		{"POST /counters/x/add", "", "Origin", 401, "token"},
		{"GET /counters/x/history", "", "X-Forwarded-For", 401, "token"},
		{"PUT /counters/x/state?at=noon", "", "", 400, "no time"},
		{"GET /counters?after=x", "", "", 200, `[{"system":"counters","name":"y"`},
	} {
		method, path, _ := strings.Cut(row.request, " ")
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+"/actors"+path, strings.NewReader(row.body))
		require.NoError(t, err)
		if row.header != "" {
			r.Header.Set(row.header, "elsewhere")
		}
		answer, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		said, _ := io.ReadAll(answer.Body)
		require.Contains(t, string(said), row.says, row.request)
		require.Equal(t, row.status, answer.StatusCode, row.request)
	}
}

func TestAStoredMessageThatKillsItsHostIsADeadLetter(t *testing.T) {
	t.Parallel()
	settings := []string{"-s", `values.actors.ports=""`, "-s", "values.actors.attempts=2"}
	c, counter := harness.Start(t, settings...), spawner.Counter(t)
	h := c.HostActors(counter)
	for _, action := range []string{"die", "save", "save"} {
		c.MustYr("actors", "call", "counters/x", action, "--parent", "counter", "--stored", "--key", action)
	}
	h.Wait()
	c.HostActors(counter).Wait()
	c.Stop()
	c.MustStart(settings...)
	h = c.HostActors(counter)
	harness.Eventually(t, "the messages behind it", func() (bool, string) {
		said := c.MustYr("actors", "history", "counters/x")
		return strings.Contains(said, `"value":"1"`), said
	})
	require.Regexp(t, `counters/x +\S+ +die +2 .*gave no whole answer`, c.MustYr("actors", "dead-letters"))
	require.Contains(t, c.Yr("actors", "discard", "counters").Err, "--id ID or --all")
	require.Contains(t, c.MustYr("actors", "retry", "counters/x", "--all"), "stored again: 1")
	h.Wait()
	c.HostActors(counter).Wait()
	h = c.HostActors(counter)
	harness.Eventually(t, "the metric", func() (bool, string) {
		r, err := http.Get("http://" + h.Proxy + "/metrics")
		require.NoError(t, err)
		said, _ := io.ReadAll(r.Body)
		return strings.Contains(string(said), "yr_actor_dead_letters 1\n"), string(said)
	})
	require.Contains(t, c.MustYr("actors", "discard", "--all"), "discarded: 1")
	require.Contains(t, c.MustYr("actors", "call", "counters/x", "get"), `"value":"1"`, "the second save had the first one's key")
}

func TestClassesOfActorsOutliveTheirProgramAndTheNode(t *testing.T) {
	t.Parallel()
	impatient := []string{"-s", "values.actors.timeout_seconds=4"}
	c := harness.New(t)
	c.Env = []string{actors.KeyVariable + "=" + strings.Repeat("A", 43) + "="}
	c.MustStart(impatient...)
	code := harness.Folder(t, map[string]string{"door.py": `
from yr import actors
def handler(event, context):
    return actors.ref("Clock", "c").note(event["word"])
`, "clock.py": `
import os, time
from yr import actors
class Clock(actors.Actor):
    @actors.timer(every=0.05)
    def tick(self): self.state["ticks"] = self.state.get("ticks", 0) + 1
    def note(self, word):
        self.state["word"] = word
        return word.upper() + os.environ.get("SPAWN_STATESTORE_KEY", "")
    def hang(self): time.sleep(3600)
`})
	c.Run(`
sys.path.insert(0, sys.argv[1])
from clock import Clock
yr.init()
yr.actors.register(Clock)
os.remove(sys.argv[1] + "/clock.py")

@yr.invoke(invoke_options=yr.InvokeOptions(cpu=4000))
def takes_the_whole_node():
    return yr.actors.ref("Clock", "c").note("secret")

assert yr.get(takes_the_whole_node.invoke()) == "SECRET"
with fails(yr.actors.ActorError, "took longer"):
    Clock.named("c").hang()
`, code)
	c.Stop()
	c.MustStart(impatient...)
	before := c.MustYr("actors", "history", "c", "--limit", "1")
	require.Contains(t, before, "secret")
	harness.Eventually(t, "a tick", func() (bool, string) { return c.MustYr("actors", "history", "c", "--limit", "1") != before, before })
	c.MustYr("deploy", code+"/door.py:handler", "--name", "demo/door")
	require.Contains(t, c.MustYr("invoke", "demo/door", `{"word": "web"}`), "WEB")
	c.Stop()
	c.Env = []string{actors.KeyVariable + "="}
	c.MustStart(impatient...)
	require.Contains(t, c.Yr("actors", "call", "c", "note", `"x"`).Err, actors.KeyVariable)
}

func TestTheExampleOfActorsOnATemporaryCluster(t *testing.T) {
	t.Parallel()
	said := harness.New(t).Command(harness.Python(t), filepath.Join(harness.Root(), "examples", "actors", "bank.py")).MustEnd()
	require.Equal(t, "after a deposit: 500\nafter paying Grace: 300\nafter a mistake: 1000300\nrestored: 300\n", said)
}
