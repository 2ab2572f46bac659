package streams

// The homes of replicated streams. The registry maps a name to the stream's ID, and the stream's head in the records
// names its home. Any node that needs a stream whose home is unreachable or dead takes it over.

import (
	"context"
	"errors"
	"time"

	"yr/pkg/durable"
	"yr/pkg/wire"
	"yr/pkg/yr"
	"yr/stream"
	"yr/stream/recordlog"
)

// recordsTimeout bounds one step of work on the records. It is well above the time of an election.
const recordsTimeout = 20 * time.Second

// parallelAdoptions is how many streams without a home are taken over at a time.
const parallelAdoptions = 16

// withRecords runs work outside the turn, and then passes its error to then, in a turn.
func (n *Node) withRecords(work func(ctx context.Context) error, then func(error)) {
	n.host.Go(func(ctx context.Context) func() {
		ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
		defer cancel()
		err := work(ctx)
		return func() {
			then(err)
			n.wake()
		}
	})
}

// beginChange makes requests for a stream wait while it is created, located or deleted. They share the error of end.
func (n *Node) beginChange(k stream.Key) (end func(error)) {
	n.changing[k] = nil
	return func(err error) {
		waiting := n.changing[k]
		delete(n.changing, k)
		for _, resume := range waiting {
			resume(err)
		}
	}
}

// nameRecord returns the registry's record for a replicated stream. Durable keeps older nodes from reusing the name.
func (n *Node) nameRecord(id yr.ID) []byte {
	return homeRecord{V: 1, Node: n.opt.Node, Tag: n.opt.Tag, Durable: true, Replicated: id}.encode()
}

// createReplicated stores the head of a new stream, and then its ID in the registry. So a name without a head always
// belongs to a deleted stream.
func (n *Node) createReplicated(k stream.Key, e *wire.Endpoint, then func(error)) {
	state, err := n.InitialState(k, e)
	if err != nil {
		then(err)
		return
	}
	log := recordlog.New(n.opt.Records, k, n.opt.Tag.NewID())
	log.Home, log.State = n.opt.Tag, state
	end, claim := n.beginChange(k), n.records[k]
	stored := false
	n.withRecords(func(ctx context.Context) (err error) {
		if log, err = log.Commit(ctx, stream.Batch{}); err != nil {
			return err
		}
		stored = true
		named, err := n.opt.Registry.Replace(ctx, k.Tenant, namespace, registryName(k), claim, n.nameRecord(log.ID))
		if err == nil && !named {
			_ = log.Purge(ctx) // a head that remains has no elements
			return errMoved(k)
		}
		return yr.Wrap("create stream "+k.Name, yr.Communication, err)
	}, func(err error) {
		if err == nil {
			err = n.serve(log)
		} else if stored { // the name may no longer stand for the stream that early consumers have here
			n.Lose(k, yr.E("stream "+k.Name, yr.StreamWorkerLost, "its creation failed (%s); open it again", yr.Reason(err)))
		}
		then(err)
		end(nil)
	})
}

// locate finds the home of a replicated stream, or makes this node its home. If then gets no error, Node.home can
// be asked again. name is the stream's record in the registry.
func (n *Node) locate(k stream.Key, id yr.ID, name []byte, then func(error)) {
	if n.Closed() || n.opt.Records == nil {
		then(yr.E("open stream "+k.Name, yr.Communication, "this node is shutting down, or knows no masters"))
		return
	}
	end, unreachable := n.beginChange(k), n.unreachable
	n.changing[k] = append(n.changing[k], then)
	var log recordlog.Log
	n.withRecords(func(ctx context.Context) (err error) {
		if log, err = recordlog.Open(ctx, n.opt.Records, k, id); err != nil {
			return err
		}
		if log.Deleted {
			return n.opt.Registry.Drop(ctx, k.Tenant, namespace, registryName(k), name)
		}
		if log.Home == n.opt.Tag || unreachable[log.Home] != "" || n.opt.Registry.Gone(ctx, "", log.Home) {
			log, err = log.TakeOver(ctx, n.opt.Tag)
		}
		return err
	}, func(err error) {
		switch {
		case errors.Is(err, recordlog.ErrFenced):
			end(nil)
		case yr.CodeOf(err) == yr.VersionMismatch:
			end(err)
		case err != nil:
			end(yr.E("open stream "+k.Name, yr.Communication, "%v", err))
		case log.Deleted:
			n.purge(log)
			end(nil)
		case log.Home == n.opt.Tag:
			n.opt.Log.Info().Str("stream", k.Name).Msg("this node has taken over a replicated stream")
			end(n.serve(log))
		default:
			n.reach(k, log.Home, func(_ *Peer, err error) {
				if err != nil { // the home has just died, and the next lookup takes the stream over
					err = yr.E("open stream "+k.Name, yr.Communication, "its home was lost (%s); try again", yr.Reason(err))
				}
				end(err)
			})
		}
	})
}

// serve hands a stream to the broker after this node has written its head.
func (n *Node) serve(log recordlog.Log) error {
	k, l := log.Key(), &servedLog{n: n, log: log}
	if err := n.Load(k, log.State, l); err != nil {
		return err
	}
	n.logs[k] = l
	delete(n.records, k)
	delete(n.homes, k)
	l.pollHead()
	n.pollTakeovers()
	for _, e := range n.Ends(k) { // consumers that came before the first producer
		if c, ok := e.Peer.(*Client); ok && c.peer == nil {
			c.reopenReplicated(k, e.Consumer.HandOver())
		} else {
			e.Peer.Lost(e.Number, stream.ErrReplicated)
		}
	}
	return nil
}

// purge removes the records of a deleted stream, and retries until that succeeds.
func (n *Node) purge(log recordlog.Log) {
	n.withRecords(log.Purge, func(err error) {
		if err != nil {
			n.After(renewAgain, func() { n.purge(log) })
		}
	})
}

// adoptOrphans takes over streams that no node serves, so that they are listed although no program opens them.
// Each daemon adopts the streams of its predecessor, and the first reachable node those of nodes that are down.
func (n *Node) adoptOrphans() {
	if n.opt.Records == nil || n.opt.Registry == nil {
		return
	}
	n.adoptRound++
	round := n.adoptRound
	retry := func(err error) {
		if err == nil {
			return
		}
		n.After(checkHomeEvery, func() {
			if round == n.adoptRound {
				n.adoptOrphans()
			}
		})
	}
	var logs []recordlog.Log
	n.withRecords(func(ctx context.Context) (err error) {
		logs, err = recordlog.List(ctx, n.opt.Records)
		return err
	}, func(err error) {
		retry(err)
		// Only a few are adopted at a time, so that programs' requests do not wait behind thousands of them.
		var next func()
		next = func() {
			for len(logs) > 0 && round == n.adoptRound && !n.Closed() {
				log := logs[0]
				logs = logs[1:]
				switch isOrphan := log.Home == n.opt.Tag || n.adopts && !n.reachable[log.Home]; {
				case isOrphan && log.Deleted:
					n.purge(log)
				case isOrphan && !n.Has(log.Key()):
					n.adopt(log, func(err error) {
						retry(err)
						next()
					})
					return
				}
			}
		}
		for range parallelAdoptions {
			next()
		}
	})
}

func (n *Node) adopt(log recordlog.Log, then func(error)) {
	k := log.Key()
	n.withRecords(func(ctx context.Context) error { // a registry from a backup may lack the name
		_, found, err := n.opt.Registry.Find(ctx, k.Tenant, namespace, registryName(k))
		if err == nil && !found {
			_, _, err = n.opt.Registry.Claim(ctx, k.Tenant, namespace, registryName(k), n.nameRecord(log.ID))
		}
		return err
	}, func(err error) {
		if err != nil {
			then(err)
			return
		}
		delete(n.homes, k)
		n.home(k, false, false, func(_ *Peer, err error) { then(err) })
	})
}

// servedLog implements stream.Log for a stream whose home is this node.
type servedLog struct {
	n           *Node
	log         recordlog.Log
	polling     bool // pollHead has a check under way
	committing  bool
	afterCommit func() // a removal that waits for the running commit
}

func (l *servedLog) Commit(state []byte, batch stream.Batch, done func(error)) {
	next := l.log
	next.State, l.committing = state, true
	l.n.withRecords(func(ctx context.Context) (err error) {
		next, err = next.Commit(ctx, batch)
		return err
	}, func(err error) {
		l.log, l.committing = next, false
		if l.afterCommit != nil {
			l.afterCommit()
		}
		if err != nil && !durable.IsRefusal(err) {
			l.n.opt.Log.Warn().Err(err).Bytes("stream", next.Name).Msg("this node stops serving a replicated stream")
		}
		done(yr.Wrap("write stream "+string(next.Name), yr.CodeOf(err), err))
	})
}

func (l *servedLog) Read(id uint64, done func([]stream.Batch, error)) {
	log := l.log
	var batches []stream.Batch
	l.n.withRecords(func(ctx context.Context) (err error) {
		batches, err = log.Read(ctx, id)
		return err
	}, func(err error) { done(batches, err) })
}

func (l *servedLog) Trim(id uint64, done func(uint64, error)) {
	log := l.log
	var offset uint64
	l.n.withRecords(func(ctx context.Context) (err error) {
		offset, err = log.Trim(ctx, id)
		return err
	}, func(err error) { done(offset, err) })
}

// Remove marks the head as deleted. The lookup that follows frees the name and purges the records.
func (l *servedLog) Remove() {
	n, k := l.n, l.log.Key()
	end := n.beginChange(k)
	l.afterCommit = func() {
		log := l.log
		log.Deleted = true
		n.withRecords(func(ctx context.Context) error {
			_, err := log.Commit(ctx, stream.Batch{})
			return err
		}, end)
	}
	if !l.committing {
		l.afterCommit()
	}
}

// lookUpUntilKnown follows the end of a stream on this node. It completes a deletion, or serves the stream again if
// the head still names this node.
func (n *Node) lookUpUntilKnown(k stream.Key) {
	if n.Closed() {
		return
	}
	n.home(k, false, false, func(_ *Peer, err error) {
		if homeChanged(err) {
			n.After(renewAgain, func() { n.lookUpUntilKnown(k) })
		}
	})
}
