package frontend_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
)

func TestAVisitorReadsNoStartErrorAtAnyNode(t *testing.T) {
	onNode(t, func(t *testing.T, owner *node) {
		other := newNode(t, owner.cluster, "b")
		owner.Deploy("f", yr.Service{Public: true}, servicetest.Code{
			Handler: script, Initializer: func(*inprocess.Worker) error { return errors.New("hunter2 was refused") },
		})
		for _, n := range []*node{owner, other} {
			require.Contains(t, n.post(path, "{}").fails(500, 4201), "hunter2")
			for _, message := range []string{
				n.post(path, "{}", withoutToken, "1").fails(500, 4201),
				n.post(path, "{}", withoutToken, "1", "Accept", "text/event-stream").fails(500, 4201),
				n.post(path, "{}", withoutToken, "1", "Connection", "X-Yr-Visitor").fails(500, 4201),
				n.get("/apps/demo/f/", withoutToken, "1").fails(502, 4201),
			} {
				require.NotContains(t, message, "hunter2")
				require.Contains(t, message, "yr why")
			}
		}
	})
}

func TestAVisitorReadsAHandlersExceptionButNotWhyAnInstanceEnded(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.deploy(yr.Service{Public: true}, func(r *servicetest.Request) (string, error) {
			if r.Write != nil {
				_ = r.Write("first")
			}
			return script(r)
		})
		require.Contains(t, n.post(path, "raise", withoutToken, "1").fails(500, 4002), "the handler raised")
		events := n.post(path, "crash", withoutToken, "1", "Accept", "text/event-stream").ok()
		require.Contains(t, events, `{"code":1007,"message":"the service could not complete`)
	})
}
