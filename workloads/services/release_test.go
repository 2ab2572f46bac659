package services_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

// newRelease takes three seconds to start, and returns "new".
var newRelease = servicetest.Code{
	Initializer: func(w *inprocess.Worker) error { servicetest.Sleep(w, 3*time.Second); return nil },
	Handler:     func(*servicetest.Request) (string, error) { return "new", nil },
}

func TestAfterAnUpdateRunningRequestsFinishWithTheOldCodeAndTheQueueGetsTheNew(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(oneSlot)
		running, waiting := f.send("8s"), f.send("waiting")
		f.Deploy(name, oneSlot, newRelease)
		require.Equal(t, "new", waiting().body)
		require.Equal(t, "8s", running().body)
		advance(tick)
		require.Equal(t, 1, f.Agent.Workers())
	})
}

func TestAnUpdateLeavesPublishedVersionsAlone(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{})
		v1 := servicetest.URN(name, "v1")
		_, err := f.Registry.Publish(t.Context(), v1, f.Registry.Get(draft).Revision, "")
		require.NoError(t, err)
		ofV1 := func(r *services.Request) { r.URN = v1 }
		before := f.call("old", ofV1)
		f.Deploy(name, yr.Service{}, newRelease)
		require.Equal(t, "new", f.call("old").body)
		after := f.call("old", ofV1)
		require.Equal(t, []string{"old", before.instance}, []string{after.body, after.instance})
	})
}

func TestACheckedReleaseTakesOverWithTheInstancesOfItsCheck(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		service := yr.Service{Instances: yr.Bounds{Min: 2}}
		f.deploy(service)
		advance(tick)
		release := f.cluster.Function(name, service, newRelease)
		warning, err := f.Check(t.Context(), release)
		require.NoError(t, err)
		require.Empty(t, warning)
		require.Equal(t, yr.InterfaceEvent, release.Service.Interface)
		require.Equal(t, "old", f.call("old").body)

		f.Store(release)
		first := f.call("old")
		require.Equal(t, "new", first.body)
		require.Less(t, first.took, tick, "the initializer has run already")
		advance(tick)
		require.Equal(t, 2, f.view().Instances)
		require.Equal(t, 2, f.Agent.Workers())
	})
}

func TestAReleaseThatFailsItsCheckLeavesNoInstance(t *testing.T) {
	raises := servicetest.Code{Handler: newRelease.Handler, Initializer: func(*inprocess.Worker) error { return errors.New("no database") }}
	for want, code := range map[services.Kind]servicetest.Code{services.LoadFailed: {}, services.InitFailed: raises} {
		t.Run(string(want), func(t *testing.T) {
			onNode(t, func(t *testing.T, f *fixture) {
				f.deploy(yr.Service{})
				before := f.call("old")
				_, err := f.Check(t.Context(), f.cluster.Function(name, yr.Service{}, code))
				require.ErrorIs(t, err, want)
				require.Equal(t, before.instance, f.call("old").instance)
				advance(tick)
				require.Equal(t, 1, f.Agent.Workers())
			})
		})
	}
}

func TestAFunctionHasOneOwnerAndItsMinimumMovesWhenThatStops(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Instances: yr.Bounds{Min: 1}})
		advance(tick)
		other := f.cluster.Node("b")
		advance(3 * time.Second)
		require.Equal(t, f.Name, other.Owners().Lookup(draft, time.Now()).Node)
		require.Empty(t, other.Views())

		require.NoError(t, f.Close(t.Context()))
		require.NoError(t, f.Member().Close(t.Context()))
		advance(3 * time.Second)
		require.Equal(t, other.Name, other.Owners().Lookup(draft, time.Now()).Node)
		require.Len(t, other.Views(), 1)
		require.Equal(t, 1, other.Views()[0].Instances)
	})
}

func TestAfterAHandoverASlowNodeAdoptsTheRunningInstance(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{IdleTime: 300})
		require.Equal(t, f.Name, f.Owners().Lookup(draft, time.Now()).Node)
		before := f.call("")
		other := f.cluster.Node("b")
		f.Owners().HandOverAll(t.Context())
		advance(5 * time.Second)
		require.Empty(t, f.Views())

		f.cluster.DelayReads(time.Second)
		other.Owners().HandOverAll(t.Context()) // back, because only this node's router reaches the instance
		require.Equal(t, before.instance, f.call("").instance)
	})
}

func TestTheInstanceOfAFirstCheckGoesOnToServe(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		starts, code := 0, newRelease
		code.Initializer = func(*inprocess.Worker) error { starts++; return nil }
		release := f.cluster.Function(name, yr.Service{IdleTime: 300}, code)
		_, err := f.Check(t.Context(), release)
		require.NoError(t, err)
		f.Serve(f.Store(release))
		advance(200 * time.Second)
		require.Equal(t, "new", f.call("").body)
		require.Equal(t, 1, starts)
		advance(310 * time.Second)
		require.Zero(t, f.Agent.Workers())
	})
}

func TestAServiceWithoutInstancesShowsItsLastFailures(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{})
		f.Owners().Lookup(draft, time.Now())
		for _, id := range []string{"1", "2", "3", "4", "5", "6"} {
			f.RecordFailure(&services.Request{ID: id, URN: draft}, "", &services.Failure{Kind: services.Raised, Message: "no stock", Traceback: "line 3"})
		}
		f.RecordFailure(&services.Request{ID: "7", URN: draft}, "", services.CallerGone)
		failures := f.view().Failures
		require.Len(t, failures, 5)
		require.Equal(t, yr.ServiceFailure{Request: "6", At: time.Now(), Message: "no stock", Traceback: "line 3"}, failures[0])
	})
}
