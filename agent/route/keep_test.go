package route_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// records keeps instances in memory, as a instances.Records.
type records struct{ kept sync.Map }

func (r *records) Keep(_ context.Context, id yr.ID, record []byte, _ yr.Node) error {
	r.kept.Store(id, record)
	return nil
}

func (r *records) Drop(_ context.Context, id yr.ID) error {
	r.kept.Delete(id)
	return nil
}

func (r *records) Find(_ context.Context, id yr.ID) ([]byte, bool, error) {
	record, ok := r.kept.Load(id)
	if !ok {
		return nil, false, nil
	}
	return record.([]byte), true, nil
}

// An instance was made anew here when its node was lost. Then this node's daemon crashes, and
// later the instance's process: it is restarted all the same.
func TestAnInstanceOfALostNodeIsRecoveredAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		n.keeper = &records{}
		n.crash()
		id := yr.NewID()
		record, err := proto.Marshal(&wirepb.KeptInstance{Node: "lost", Job: &wirepb.JobInfo{Job: "job-1", Language: "test"}, Create: &wirepb.Create{
			InstanceId: id[:], CodeId: []byte("class"), Name: "m.C", Code: []byte("C"), Args: []byte("echo"),
			Options: &wirepb.Options{Cpu: 500, Detached: true, RecoverRetryTimes: 5, ScheduleTimeoutMs: -1},
		}})
		require.NoError(t, err)
		require.NoError(t, n.current().Revive(record))
		running := func(starts int) func() bool {
			return func() bool {
				list := n.current().Instances()
				return n.started() == starts && len(list) == 1 && list[0].State == yr.StateRunning.String()
			}
		}
		require.Eventually(t, running(1), 10*time.Second, time.Millisecond)
		n.crash()
		require.Eventually(t, running(1), 10*time.Second, time.Millisecond)
		n.mu.Lock()
		workers := slices.Collect(maps.Keys(n.workers))
		n.mu.Unlock()
		require.Len(t, workers, 1)
		n.Kill(workers[0])
		require.Eventually(t, running(2), 10*time.Second, time.Millisecond)
	})
}

func TestAnInstanceThatWasMadeAnewOnAnotherNodeKeepsItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, nodes := newLab(t, cores(1), cores(1), cores(1))
		id := nodes[0].tag.NewID()
		l.kill(nodes[0])
		nodes[1].keeper = &records{}
		nodes[1].crash()
		record, err := proto.Marshal(&wirepb.KeptInstance{Node: string(nodes[0].name), Job: &wirepb.JobInfo{Job: "job-1", Language: "test"}, Create: &wirepb.Create{
			InstanceId: id[:], CodeId: []byte("class"), Name: "m.C", Code: []byte("C"), Args: []byte("echo"),
			Options: &wirepb.Options{Name: "counter", Cpu: 500, Detached: true, RecoverRetryTimes: 5},
		}})
		require.NoError(t, err)
		require.NoError(t, nodes[1].current().Revive(record))
		require.Eventually(t, func() bool { return nodes[1].started() == 1 }, 10*time.Second, time.Millisecond)

		d := nodes[2].driver(&wirepb.Hello{})
		_, second := d.create("counter", &wirepb.Options{Cpu: 500, GetIfExists: true}, "")
		d.until("the bound instance", func() bool { return len(d.events[second.String()].GetBoundTo()) > 0 })
		require.Equal(t, id[:], d.events[second.String()].GetBoundTo())
	})
}
