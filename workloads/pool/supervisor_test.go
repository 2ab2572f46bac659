package pool

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	core "yr/pkg/yr"
)

func TestAWorkerThatIsStoppingCannotBeAdopted(t *testing.T) {
	for _, fence := range []durable.Lease{0, 7} {
		synctest.Test(t, func(t *testing.T) {
			w := &localWorker{holderState: holderState{holder: "old", term: 1, fence: fence}, cancel: func() {}, exited: make(chan struct{})}
			sv := &supervisor{workers: map[string]*localWorker{"w": w}, changed: make(chan struct{})}
			send := func(req request) chan error {
				result := make(chan error, 1)
				go func() {
					_, err := sv.handle(t.Context(), &req)
					result <- err
				}()
				synctest.Wait()
				return result
			}
			stopped := send(request{Holder: "old", Stop: "w"})
			adopted := send(request{Holder: "new", Take: &adoptRequest{ID: "w", Term: 2}})
			require.Equal(t, fence != 0, len(adopted) == 0, "only the adoption of a fenced worker waits for its exit")
			close(w.exited)
			require.NoError(t, <-stopped)
			require.ErrorIs(t, <-adopted, core.InstanceExited)
		})
	}
}
