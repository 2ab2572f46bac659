package test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/harness"
)

// What services, tasks, actors and plain calls do to each other on one node. test/several has them on many.

func TestIdleWorkersOfEveryKindMakeRoomForEveryOther(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "--cpu_num", "1000")
	f := c.Frontend()
	f.Register("kept", harness.JSON{"minInstance": 1})
	f.Register("idle", harness.JSON{"cpu": 600, "idleTime": 3600})
	kept := f.Run("kept", "os.getpid()").OK()
	f.Run("idle", "1").Is("1")
	c.Run(`
from yr import actors

class Counter(actors.Actor[int]):
    def one(self) -> int:
        return 1

@yr.task(cpu=600)
def task():
    return 1

yr.init()
actors.register(Counter, cpu=600)
call = yr.invoke(lambda: 1).options(yr.InvokeOptions(cpu=600))
kinds = [lambda: yr.get(call.invoke(), 30), lambda: task.start().result(), lambda: Counter.named("a").one()]
for kind in kinds + kinds[::-1]:
    assert kind() == 1
`)
	f.Run("idle", "2").Is("2")
	f.Run("kept", "os.getpid()").Is(kept)
}

func TestAWorkerThatWasCostlyToStartStaysWarm(t *testing.T) {
	t.Parallel()
	harness.Start(t).Run(`
def pid(cost):
    while time.process_time() < cost:
        pass
    return os.getpid()

yr.init()
costly, cheap = (yr.invoke(pid).options(yr.InvokeOptions(cpu=cpu)) for cpu in (300, 400))
warm, cold = yr.get(costly.invoke(0.7)), yr.get(cheap.invoke(0))
while os.path.exists(f"/proc/{cold}"):
    time.sleep(0.05)
assert yr.get(costly.invoke(0)) == warm
`)
}

func TestParentsThatFillTheNodeGetTheirChildren(t *testing.T) {
	t.Parallel()
	harness.Start(t, "--memory_num", "1100").Run(`
@yr.task(memory=500)
def leaf(n):
    return n

@yr.task(memory=500)
def child(n):
    return leaf.start(n).result()

@yr.task(memory=500)
def parent(n):
    return child.options(delay=0.5).start(n).result()

yr.init()
assert yr.tasks.results(parent.map(range(5))) == list(range(5))
`)
}

func TestTasksAndActorsOfAProgramGoOnAfterStopAndStart(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	p := c.Python(`
from yr import actors

class Counter(actors.Actor[int]):
    def more(self) -> int:
        self.state += 1
        return self.state

@yr.task
def same(n):
    return n

yr.init()
actors.register(Counter)
for n in (1, 2):
    assert same.start(n).result() == Counter.named("a").more() == n
    say("done", n)
    input()
`)
	p.Says("done 1")
	c.Stop()
	c.MustStart()
	p.Tell("")
	p.Says("done 2")
	p.Tell("")
	p.MustEnd()
}

func TestAReleaseIsReadyBeforeTheLastOneRetires(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	f := c.Frontend()
	release := func(initializer string) harness.JSON {
		revision := f.Ask("GET "+harness.FunctionsPath+"/0@demo@site", nil).Field("function", "revisionId")
		return harness.JSON{"revisionId": revision, "extendedHandler": harness.JSON{"initializer": "handlers." + initializer}}
	}
	const update = "PUT " + harness.FunctionsPath + "/0@demo@site?check=1"
	f.Register("site", harness.JSON{"minInstance": 1})
	old := f.Run("site", "os.getpid()").OK()

	refused := f.Ask(update, release("bad_init"))
	require.True(t, refused.Status >= 400 && strings.Contains(refused.Body, "no database"), refused.Body)
	f.Run("site", "os.getpid()").Is(old)

	slow, updated := release("slow_init"), make(chan harness.Answer)
	go func() { updated <- f.Ask(update, slow) }()
	fresh := f.Marks("slow_init", 1)
	f.Run("site", "os.getpid()").Is(old)
	f.Free("slow_init")
	(<-updated).OK()
	f.Run("site", "os.getpid()").Is(fresh[0])
	f.Until("site", func(v yr.ServiceView) bool { return v.Instances == 1 })
	require.Equal(t, fresh, f.Marks("slow_init", 1), "the instance that was tried is the one that serves")
}
