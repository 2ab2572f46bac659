package streams

// How a home learns that another node has taken a replicated stream over. A commit would tell it, but an idle stream
// has none. A watch of all heads would send every commit of the cluster to every home.

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"yr/pkg/durable"
	"yr/stream/recordlog"
)

// checkHomeEvery is how often a home reads the head of an open stream, and the record of takeovers.
const checkHomeEvery = 2 * time.Second

// takeovers is a node's state of following the record that every takeover rewrites.
type takeovers struct {
	polling  bool
	verified durable.Revision // all streams of this node have been verified since the record had this revision
}

// pollTakeovers verifies all streams after each takeover in the cluster, for as long as this node serves any.
func (n *Node) pollTakeovers() {
	if n.takeovers.polling || len(n.logs) == 0 {
		return
	}
	n.takeovers.polling = true
	var latest durable.Revision
	finish := func(err error) {
		if err == nil {
			n.takeovers.verified = latest
		}
		n.takeovers.polling = false
		n.pollTakeovers()
	}
	n.After(checkHomeEvery, func() {
		n.withRecords(func(ctx context.Context) (err error) {
			latest, err = recordlog.LastTakeover(ctx, n.opt.Records)
			return err
		}, func(err error) {
			if err != nil {
				finish(err)
				return
			}
			verifyEach(n.logsToVerify(latest), finish)
		})
	})
}

// logsToVerify returns one stream at random if no takeover was recorded, because nodes of 0.4.0 record none.
func (n *Node) logsToVerify(latest durable.Revision) []*servedLog {
	if latest == n.takeovers.verified {
		for _, l := range n.logs {
			return []*servedLog{l}
		}
	}
	return slices.Collect(maps.Values(n.logs))
}

func verifyEach(logs []*servedLog, then func(error)) {
	if len(logs) == 0 {
		then(nil)
		return
	}
	logs[0].verifyHome(func(isHome bool, err error) {
		if isHome && err != nil {
			then(err)
			return
		}
		verifyEach(logs[1:], then)
	})
}

// pollHead verifies the stream soon, and again for as long as it has endpoints.
func (l *servedLog) pollHead() {
	if l.polling {
		return
	}
	l.polling = true
	l.n.schedule(checkHomeEvery, func() {
		l.verifyHome(func(isHome bool, err error) {
			l.polling = false
			if isOpen := isHome && len(l.n.Ends(l.log.Key())) > 0; isOpen || isHome && err != nil {
				l.pollHead()
			}
		})
	})
}

// verifyHome unloads the stream if the records name another home. The node stays its home if they cannot be read.
func (l *servedLog) verifyHome(then func(isHome bool, err error)) {
	n, k := l.n, l.log.Key()
	n.withRecords(l.log.CheckHome, func(err error) {
		serves, fenced := n.logs[k] == l && n.Has(k), errors.Is(err, recordlog.ErrFenced)
		if serves && fenced {
			n.Unload(k, err)
		}
		then(serves && !fenced, err)
	})
}
