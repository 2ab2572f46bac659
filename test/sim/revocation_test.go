package sim

// The revocation of a node's credential.

import (
	"errors"
	"net/http"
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
