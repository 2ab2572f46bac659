package route_test

import (
	"maps"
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
