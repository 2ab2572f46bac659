package route_test

import (
	"testing"
	"testing/synctest"

	"yr/agent/launch"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
)

func TestChildrenEndIfATasksExitIsReportedBeforeItsDisconnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, cores(2))
		d := n.driver(&wirepb.Hello{})
		d.call(d.define(&wirepb.Options{Cpu: 500, EnvVars: map[string]string{"YR_WORKER_END_CHILDREN": "1"}}), "hold")
		n.untilHeld()
		parent := n.heldWorker()
		child := &wirepb.Function{Number: 1, CodeId: []byte("code"), Name: "m.f", Options: whole}
		frames := wire.AppendMessage(nil, wire.Define, 0, child)
		parent.send(wire.AppendCall(frames, 0, &wire.Call{ID: parent.prefix.ID(1), Target: 1, Returns: 1, Args: []byte("hold")}))
		n.untilFree(0.5)
		synctest.Wait()

		n.current().WorkerExited(launch.Exit{Worker: parent.id, Text: "killed"})
		n.Kill(parent.id)
		n.untilFree(2)
	})
}
