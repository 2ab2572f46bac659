package route_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

type workerLog struct {
	mu      sync.Mutex
	workers map[yr.ID]yr.Job
}

func (l *workerLog) Add(worker yr.ID, job yr.Job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.workers == nil {
		l.workers = map[yr.ID]yr.Job{}
	}
	l.workers[worker] = job
}

func (l *workerLog) Remove(worker yr.ID, _ yr.Job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.workers, worker)
}

func (l *workerLog) Workers() map[yr.ID]yr.Job {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.workers)
}

func TestACallWhoseWorkerWasLostDuringARestartRunsAgainOnlyWithARetry(t *testing.T) {
	for retries, want := range []yr.Code{yr.Communication, yr.OK} {
		synctest.Test(t, func(t *testing.T) {
			l, nodes := newLab(t, cores(1), cores(2), cores(2))
			d := nodes[0].driver(&wirepb.Hello{Job: "job-1"})
			options := &wirepb.Options{Cpu: 2000, RetryTimes: uint32(retries)} //nolint:gosec // 0 or 1
			f := d.define(options)
			held := d.call(f, "echo once")
			d.result(held)
			host := nodes[1]
			if host.started() == 0 {
				host = nodes[2]
			}
			l.silence(host)
			nodes[0].crash(d)
			l.silence(host)
			delete(d.results, held) // as if the daemon had died before it could pass the result on
			d.resume(nil, append(defineFrame(f, options),
				wire.AppendCall(nil, wire.Resent, &wire.Call{ID: held, Target: f, Returns: 1, Args: []byte("echo once")})...))
			l.kill(host)
			require.Equal(t, want, d.result(held).code)
			require.Equal(t, 1+retries, nodes[1].started()+nodes[2].started())
		})
	}
}

func TestAnIdleWorkerThatEndsUnnoticedBeforeItsOwnersCrashLeavesNoCallInDoubt(t *testing.T) {
	whole := &wirepb.Options{Cpu: 2000}
	for name, end := range map[string]func(host *node){
		"its host needs the resources": func(host *node) {
			neighbor := host.driver(&wirepb.Hello{})
			neighbor.result(neighbor.call(neighbor.define(whole), "echo"))
		},
		"it is killed": func(host *node) { host.Kill(host.lastStarted().Worker) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, nodes := newLab(t, cores(1), cores(2))
				home, host := nodes[0], nodes[1]
				d := home.driver(&wirepb.Hello{Job: "job-1", RecycleMs: 300_000})
				f := d.define(whole)
				answered := d.call(f, "hold")
				host.untilHeld()
				l.silence(home)
				host.release("done")
				time.Sleep(time.Second) // in virtual time, the worker answers
				unstarted := d.call(f, "echo ran")
				end(host)
				synctest.Wait()
				home.crash(d)
				resent := defineFrame(f, whole)
				resent = wire.AppendCall(resent, wire.Resent, &wire.Call{ID: answered, Target: f, Returns: 1, Args: []byte("hold")})
				resent = wire.AppendCall(resent, wire.Resent, &wire.Call{ID: unstarted, Target: f, Returns: 1, Args: []byte("echo ran")})
				d.resume(nil, resent)
				require.Equal(t, "done", d.result(answered).text)
				require.Equal(t, "ran", d.result(unstarted).text)
			})
		})
	}
}

// Programs compete for the few workers of another node, which start and end all the time. That node's daemon may crash,
// and then their own is paused and crashes. No worker is killed, so every call must have its result.
func TestNoCallIsInDoubtAfterItsHomesCrashWhileWorkersComeAndGo(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { crashAmidCompetition(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func crashAmidCompetition(t *testing.T, random *rand.Rand) {
	upTo := func(limit time.Duration) time.Duration { // small values are as likely as large ones
		return time.Duration(random.Int64N(int64(limit))) >> random.IntN(8)
	}
	l, nodes := newLab(t, cores(1), cores(4))
	l.latency.Store(int64(upTo(100 * time.Millisecond)))
	home, whole := nodes[0], &wirepb.Options{Cpu: 2000}
	var drivers []*driver
	sent := map[*driver][]*wire.Call{}
	for i := range 3 {
		d := home.driver(&wirepb.Hello{Job: fmt.Sprint("job-", i)})
		drivers = append(drivers, d)
		d.define(whole)
	}
	callAWhile := func() {
		for range random.IntN(20) {
			d, command := drivers[random.IntN(len(drivers))], "sleep "+upTo(300*time.Millisecond).String()
			sent[d] = append(sent[d], &wire.Call{ID: d.call(1, command), Target: 1, Returns: 1, Args: []byte(command)})
			time.Sleep(upTo(time.Second))
		}
	}
	nodes[1].exitDelay.Store(int64(upTo(2 * time.Second)))
	defer time.Sleep(2 * time.Second) // for the last exits
	defer nodes[1].exitDelay.Store(0)
	for range 2 {
		callAWhile()
		if random.IntN(2) == 0 {
			nodes[1].crash()
			callAWhile()
		}
		for _, d := range drivers {
			d.settle()
		}
		l.silence(home)
		time.Sleep(upTo(1900 * time.Millisecond))
		home.crash(drivers...)
		for _, d := range drivers {
			resent := defineFrame(1, whole)
			for _, call := range sent[d] {
				if _, isAnswered := d.results[call.ID]; !isAnswered {
					resent = wire.AppendCall(resent, wire.Resent, call)
				}
			}
			d.resume(nil, resent)
		}
		for _, d := range drivers {
			for _, call := range sent[d] {
				result := d.result(call.ID)
				require.Equal(t, yr.OK, result.code, result.text)
			}
		}
	}
}
