package frontend_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/test/inprocess/servicetest"
	"yr/workloads/services"
)

// withOwner runs a test with two nodes. The first owns the function, whose handler answers with the name of its node.
func withOwner(t *testing.T, test func(t *testing.T, owner, other *node)) {
	t.Helper()
	onNode(t, func(t *testing.T, owner *node) {
		other := newNode(t, owner.cluster, "b")
		owner.deploy(yr.Service{}, func(r *servicetest.Request) (string, error) {
			_, err := script(r)
			return string(r.Node), err
		})
		require.Equal(t, "a", owner.post(path, "{}").ok())
		test(t, owner, other)
	})
}

func TestEveryNodeForwardsToTheFirstNodeThatWasCalled(t *testing.T) {
	withOwner(t, func(t *testing.T, _, other *node) {
		require.Equal(t, "a", other.post(path, "30s").ok())
		other.post(path, "raise").fails(500, 4002)
		require.Zero(t, other.Agent.Workers())
	})
}

func TestANodeTakesOverFromAnOwnerThatHasStopped(t *testing.T) {
	withOwner(t, func(t *testing.T, owner, other *node) {
		require.Equal(t, "a", other.post(path, "{}").ok())
		owner.stop()
		advance(time.Millisecond)
		require.Equal(t, "b", other.post(path, "{}").ok())
	})
}

func TestARequestForAnOwnerThatLivesAndIsNotReachedDoesNotRun(t *testing.T) {
	withOwner(t, func(t *testing.T, owner, other *node) {
		require.NoError(t, owner.server.Close())
		began := time.Now()
		require.Contains(t, other.post(path, "{}").fails(500, 3002), "did not run")
		require.Greater(t, time.Since(began), 20*time.Second, "it waits for a new owner first")
		require.Zero(t, other.Agent.Workers())
	})
}

func TestARequestWhoseOwnerIsLostIsNotSentAgain(t *testing.T) {
	for name, lose := range map[string]func(*node){
		"its connection breaks": func(owner *node) { _ = owner.server.Close() },
		"its lease ends":        func(owner *node) { _ = owner.Member().Close(owner.t.Context()) },
	} {
		t.Run(name, func(t *testing.T) {
			withOwner(t, func(t *testing.T, owner, other *node) {
				time.AfterFunc(time.Second, func() { lose(owner) })
				require.Contains(t, other.post(path, "1m").fails(500, 3002), "may have run")
				require.Zero(t, other.Agent.Workers())
			})
		})
	}
}

// postAndStop stops a node one second into a request.
func postAndStop(n *node, body string) response {
	responded := make(chan response, 1)
	go func() { responded <- n.post(path, body) }()
	advance(time.Second)
	n.stop()
	return <-responded
}

func TestAStoppingNodeWaitsForARequestThatItHasForwarded(t *testing.T) {
	withOwner(t, func(t *testing.T, _, other *node) {
		require.Equal(t, "a", postAndStop(other, "5s").ok())
	})
}

func TestAForwardedRequestDelaysAStopOnlyForTheGracePeriod(t *testing.T) {
	withOwner(t, func(t *testing.T, _, other *node) {
		began := time.Now()
		require.Contains(t, postAndStop(other, "30s").fails(500, 1007), "may have run")
		require.WithinRange(t, time.Now(), began.Add(services.CloseGrace), began.Add(services.CloseGrace+2*time.Second))
	})
}
