package route_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestAPoolThatFindsNoRoomForAnotherWorkerHasNotFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(1))
		d := n.driver(&wirepb.Hello{})
		_, fills := d.create("", &wirepb.Options{Cpu: 1000}, "")
		d.event(fills, yr.StateRunning)
		refused := func(placement string) yr.ID {
			d.numbers++
			id := d.id()
			d.send(wire.AppendMessage(nil, wire.Create, 0, &wirepb.Create{
				Number: d.numbers, InstanceId: id[:], CodeId: []byte("class"), Name: "m.C", Code: []byte("C"),
				Options: &wirepb.Options{Cpu: 1000, ScheduleTimeoutMs: 1, Placement: placement},
			}))
			d.event(id, yr.StateScheduleFailed)
			return id
		}
		refused(yr.NewID().String())
		users := refused("")
		failed := n.current().Summary().Failed
		require.Len(t, failed, 1)
		require.Equal(t, users.String(), failed[0].ID)
	})
}
