package workers

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	core "yr/pkg/yr"
	"yr/workloads/actors"
)

func TestOnlyAFailureOfTheClassIsReportedAsOne(t *testing.T) {
	afterFailedStart := func(err error) error {
		p := &process{ready: make(chan struct{}), err: err}
		close(p.ready)
		return p.await(t.Context(), &actors.Turn{})
	}
	for _, code := range []core.Code{core.ResourceNotEnough, core.Communication, core.InstanceEvicted, core.Finalized} {
		require.ErrorIs(t, afterFailedStart(core.E("start", code, "the node stops")), actors.ErrBusy, "code %d", code)
	}
	require.ErrorIs(t, afterFailedStart(context.Canceled), actors.ErrBusy)
	require.ErrorIs(t, afterFailedStart(core.E("start", core.InstanceExited, "an import crashed")), core.UserCodeLoad)
}
