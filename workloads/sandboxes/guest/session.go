package guest

import (
	"errors"

	"yr/pkg/portable"
	"yr/pkg/yr"
	"yr/workloads/inside"
)

// serveNode makes the guest the worker of an instance, whose calls carry the tunnels.
func serveNode(t *tunnels) error {
	call := func(method string, encoded []byte) (any, error) {
		var args []Packet
		if err := portable.DecodeSerialized(encoded, &args, func(yr.ID) any { return nil }); err != nil || len(args) != 1 {
			return nil, errors.New("a sandbox is used through its HTTP routes; see docs/sandboxes.md")
		}
		return t.handle(method, args[0])
	}
	worker := inside.Worker{Language: yr.SandboxLanguage, Call: call, Disconnected: t.closeAll}
	return worker.Serve(takeVariable("YR_AGENT_SOCKET"))
}
