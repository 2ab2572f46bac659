package peer

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// crowd gives a node that is not open yet so many links that the next one may rest.
func crowd(n *node, watched func(yr.Node) bool) {
	n.opt.Watched = watched
	for i := range restless {
		n.Link(yr.Node(fmt.Sprint("other", i)), "")
	}
}

func crowded(t *testing.T, id yr.Node, watched func(yr.Node) bool, opts ...option) *node {
	n := prepare(t, id, opts...)
	n.pace.silence, n.pace.handshake, n.pace.dial = patience, patience, patience
	crowd(n, watched)
	n.open()
	return n
}

func nobody(yr.Node) bool { return false }

func rested(t *testing.T, l *Link) {
	t.Helper()
	eventually(t, "the link rests at both ends", func() bool {
		v := l.View()
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.resting && !v.Receiving
	})
}

func TestAnUnusedLinkRestsAndGoesOnWhereItWas(t *testing.T) {
	for name, secure := range map[string]TLS{"plain": nil, "tls": certificates(t)} {
		t.Run(name, func(t *testing.T) {
			var log syncBuffer
			logged := func(s *setup) { s.Log = zerolog.New(&log).Level(zerolog.WarnLevel) }
			a, b := crowded(t, "a", nobody, logged, withTLS(secure)), crowded(t, "b", nobody, logged, withTLS(secure))
			ab, ba := join(a, b)
			var said []string
			for i := range 3 {
				rested(t, ab)
				asked := time.Now()
				require.False(t, ab.Heard().Before(asked), "its peer is not taken for silent")
				said = append(said, fmt.Sprint(i))
				say(ab, said[i])
				b.expect("a", said...)
				rested(t, ba)
				say(ba, said[i])
				a.expect("b", said...)
			}
			require.Equal(t, 1, a.freshMeetings("b"))
			require.Empty(t, log.String())
		})
	}
}

// The same holds for a node of an older version, which lets no link rest.
func TestWhoWatchesANodeGoesOnHearingIt(t *testing.T) {
	var asked atomic.Int32
	a, b := crowded(t, "a", func(yr.Node) bool { asked.Add(1); return true }), crowded(t, "b", nobody)
	ab, _ := join(a, b)
	eventually(t, "only b rests", func() bool { v := ab.View(); return asked.Load() > 1 && v.Sending && !v.Receiving })
	since := time.Now()
	eventually(t, "b is heard", func() bool { return ab.Heard().After(since) })
	b.stop()
	eventually(t, "b falls silent", func() bool { return time.Since(ab.Heard()) > 5*quick.ping })
}

func TestAWokenLinkNoticesThatItsPeerIsGone(t *testing.T) {
	a, b := crowded(t, "a", nobody), crowded(t, "b", nobody)
	ab, _ := join(a, b)
	rested(t, ab)
	b.stop()
	say(ab, "anybody?")
	eventually(t, "b falls silent", func() bool { return time.Since(ab.Heard()) > 5*quick.ping })
}

func TestARestingLinkMeetsAgainInANewLife(t *testing.T) {
	a, b := crowded(t, "a", nobody), crowded(t, "b", nobody)
	ab, _ := join(a, b)
	rested(t, ab)
	a.Renew(2)
	require.EqualValues(t, 2, b.met("a", 2).Incarnation())
	a.met("b", 2)
}
