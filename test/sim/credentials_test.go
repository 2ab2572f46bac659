package sim

// Revocations and rotations of credentials that overlap with a start or a failure.

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"yr/pkg/credential"
	"yr/pkg/peer"
)

// The leader revokes the credential of a node that has left a moment later, when that node may be starting again.
func TestAStartFailsWhenTheCredentialIsRevokedMeanwhile(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		n := l.others(l.founder)[0]
		n.stop()
		var revoking sync.WaitGroup
		n.afterRegistration = sync.OnceFunc(func() {
			revoking.Go(func() {
				path := credential.HoldersPath + "/nodes/" + string(n.name)
				check(l.outside.request(t.Context(), l.founder, http.MethodDelete, path, nil, nil))
			})
			time.Sleep(time.Second)
		})
		n.restart()
		time.Sleep(3 * time.Second)
		if exit := n.lastExit.Load(); exit == nil || !errors.Is(*exit, peer.ErrRemoved) {
			l.violationf("the start of %s has not failed with its removal", n.name)
		}
		revoking.Wait()
		n.powerOff()
		l.forget(n)
	})
}

// The node's connection to the leader outlasts the rotation, so no refused handshake tells it of the new token.
func TestAMasterJoinsIfARotationEndsDuringItsRegistration(t *testing.T) {
	scenario(t, 3, 0, func(t *testing.T, l *load) {
		leader, err := l.leader()
		check(err)
		n := l.others(leader)[0]
		refuseConnections := func(refuses bool) {
			l.net.mu.Lock()
			defer l.net.mu.Unlock()
			n.refusesConnections = refuses
		}
		n.stop()
		refuseConnections(true) // the leader's probe fails, and the node repeats its registration
		n.restart()
		time.Sleep(4 * time.Second) // it has connected to both other masters by then
		check(l.outside.request(t.Context(), leader, http.MethodPost, credential.HoldersPath+"/rotate", credential.Rotation{}, nil))
		refuseConnections(false)
		n.awaitOpen()
		if exit := n.lastExit.Load(); exit != nil {
			l.violationf("the start of %s has failed: %v", n.name, *exit)
		}
	})
}

func TestARepeatedRemovalOfAMasterFinishesAnInterruptedOne(t *testing.T) {
	scenario(t, 3, 0, func(t *testing.T, l *load) {
		leader, err := l.leader()
		check(err)
		gone := l.others(leader)[0]
		gone.powerOffAndWait()
		l.forget(gone)
		remove := func(timeout time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return l.outside.request(ctx, leader, http.MethodDelete, "/yr/v1/masters/"+string(gone.name), nil, nil)
		}
		if remove(time.Second) == nil { // it waits until the leader has missed the heartbeats
			l.violationf("the first removal was not interrupted")
		}
		check(remove(time.Minute))
		var holders credential.Holders
		check(l.outside.request(t.Context(), leader, http.MethodGet, credential.HoldersPath, nil, &holders))
		if slices.ContainsFunc(holders.Items, func(h credential.Holder) bool { return h.Node == gone.name }) {
			l.violationf("%s is a member, or keeps its credential: %+v", gone.name, holders)
		}
	})
}
