package triggers

// The owner's loop for one trigger: wait for room, receive, store, acknowledge, and start the tasks.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/workloads/ownership"
	"yr/workloads/triggers/sources"
)

// MaxBacklog is the number of ready tasks, or of undelivered messages to actors, at which a trigger stops reading.
const MaxBacklog = 2000

const (
	reportInterval  = time.Second
	backlogInterval = 10 * time.Millisecond // between two looks at a full backlog, at first
	// maxStall is how long a source stays open while the backlog does not shrink. RabbitMQ takes its messages back
	// after 30 minutes, and may drop them if that happens often.
	maxStall = 5 * time.Minute

	minRetryDelay, maxRetryDelay = 50 * time.Millisecond, 2 * time.Second
)

var (
	errStalled = fmt.Errorf("%d tasks or messages to actors wait and none has begun, so it reads no more; "+
		"see `yr tasks list` or `yr logs`", MaxBacklog)
	errDraining = errors.New("its master is being drained, and no other master is ready")
)

// consumer runs a trigger during one term. One goroutine owns it.
type consumer struct {
	*Triggers
	owner  ownership.Owner
	spec   Spec
	specAt durable.Revision

	state   state
	stateAt durable.Revision
	routes  []route // of the sinks
	backlog int     // ready tasks, as of the last response of their controller

	reported status // the last that was stored
	failures retry.Backoff
}

func (c *consumer) run(term context.Context) {
	defer c.withdrawStatus(term)
	c.failures = retry.Backoff{Min: minRetryDelay, Max: maxRetryDelay}
	c.report(term, -1, nil)
	for {
		if err := c.consume(term); !errors.Is(err, sources.ErrChanged) && term.Err() == nil {
			c.report(term, -1, err)
		}
		if !c.failures.Sleep(term) {
			return
		}
	}
}

// consume opens the source at the stored positions, and reads it until an error or the end of the term.
func (c *consumer) consume(term context.Context) error {
	if err := c.prepare(term); err != nil {
		return err
	}
	source, err := sources.Open(term, sources.Options{
		Source: c.spec.source(), Consumer: c.spec.ID.consumerName(), Positions: c.state.Positions,
		Streams: func(ctx context.Context) (*datasystem.Client, error) { return c.opt.Streams(ctx, c.spec.ID.Tenant) },
	})
	if err != nil {
		return err
	}
	defer source.Close()
	for hadRoom := time.Now(); ; {
		lag, err := source.Lag(term)
		if err != nil {
			return err
		}
		c.report(term, lag, nil)
		if err := c.readFor(term, source, reportInterval); err != nil {
			return err
		}
		c.failures.Reset()
		switch {
		case term.Err() != nil:
			return term.Err()
		case c.blocksDrain():
			return errDraining
		case c.room() > 0:
			hadRoom = time.Now()
		case time.Since(hadRoom) > maxStall:
			return errStalled
		}
	}
}

// blocksDrain reports whether the trigger's consumer would keep a stream on a node that is being drained.
func (c *consumer) blocksDrain() bool { return c.spec.Trigger.Stream != "" && c.opt.Member.Draining() }

// prepare loads the state, completes the last batch, and checks that messages can be passed on.
func (c *consumer) prepare(term context.Context) (err error) {
	c.state = state{Feed: rand.Text()}
	if c.stateAt, err = c.store.get(term, c.spec.ID.key(statesPrefix), &c.state); err != nil {
		return err
	}
	if stream := c.spec.Trigger.Stream; stream != "" && !slices.Contains(c.state.Streams, stream) {
		next := c.state
		next.Streams = append(slices.Clip(next.Streams), stream)
		if _, err := c.commit(term, next, durable.Txn{}); err != nil {
			return err
		}
	}
	if err := c.startPending(term); err != nil {
		return err
	}
	if err := c.resolveSinks(term); err != nil {
		return err
	}
	switch err := c.askBacklog(term); {
	case err != nil:
		return err
	case c.blocksDrain():
		return errDraining
	case c.room() == 0 && c.reported.Error == errStalled.Error():
		return errStalled
	}
	return nil
}

// readFor passes messages on for about the given time. The first batch may be small, so that slow tasks get a steady
// supply. Later ones wait for the room for a whole batch.
func (c *consumer) readFor(term context.Context, source sources.Source, d time.Duration) error {
	ctx, cancel := context.WithTimeout(term, d)
	defer cancel()
	wasIdle, pause := true, retry.Backoff{Min: backlogInterval, Max: d / 4}
	for least := 1; ctx.Err() == nil; least = maxBatch {
		if c.room() < least {
			pause.Sleep(ctx)
			if err := c.askBacklog(term); err != nil {
				return err
			}
			continue
		}
		pause.Reset()
		messages, err := source.Receive(ctx, min(maxBatch, c.room()))
		if err == nil && len(messages) > 0 && messages[0].StartsStream && !messages[0].OnlyPosition {
			err = c.awaitOtherSubscriptions(term)
		}
		if err == nil {
			wasIdle = wasIdle && len(messages) == 0
			err = c.passOn(term, source, messages)
		}
		if err != nil {
			return err
		}
	}
	if wasIdle && len(c.state.Pending) > 0 { // the bodies should not outlive their tasks
		next := c.state
		next.Pending, next.Task = nil, ""
		_, err := c.commit(term, next, durable.Txn{})
		return err
	}
	return nil
}

func (c *consumer) room() int {
	if c.spec.Trigger.Task != "" {
		return max(0, MaxBacklog-c.backlog)
	}
	return max(0, MaxBacklog-c.opt.Actors.FeedBacklog(c.state.Feed))
}

// passOn stores, acknowledges and starts the messages, in as many batches as their sizes require.
func (c *consumer) passOn(term context.Context, source sources.Source, messages []sources.Message) error {
	for len(messages) > 0 {
		count, hasTasks, err := c.storeBatch(term, messages)
		if err != nil {
			return err
		}
		unacknowledged := source.Ack(messages[:count])
		if hasTasks {
			err = c.startPending(term)
		}
		if err = errors.Join(err, unacknowledged); err != nil {
			return err
		}
		messages = messages[count:]
	}
	return nil
}

// insist calls f until it succeeds or the term ends, and reports each failure. Opening the source again instead
// would make RabbitMQ count a failed delivery for each message.
func (c *consumer) insist(term context.Context, f func(context.Context) error) error {
	// An attempt outlasts the term a little, so that a stop rarely comes between a commit and its acknowledgment.
	ctx, cancel := context.WithCancel(context.WithoutCancel(term))
	defer cancel()
	defer context.AfterFunc(term, func() { retry.Sleep(ctx, time.Second); cancel() })()
	for backoff := (retry.Backoff{Min: minRetryDelay, Max: maxRetryDelay}); ; {
		err := f(ctx)
		if err == nil || term.Err() != nil {
			return err
		}
		c.report(term, c.reported.Lag, err)
		if !backoff.Sleep(term) {
			return err
		}
	}
}

// commit stores the next state together with a transaction. If one of that transaction's own conditions does not
// hold, it stores nothing and returns the current record of each.
func (c *consumer) commit(term context.Context, next state, t durable.Txn) (conflicts []durable.Record, _ error) {
	key, own := c.spec.ID.key(statesPrefix), len(t.If)
	next.Commit = rand.Text()
	t.Do = append(t.Do, put(key, next))
	t.If = append(t.If, durable.Condition{Key: key, Revision: c.stateAt},
		durable.Condition{Key: c.spec.ID.key(specsPrefix), Revision: c.specAt})
	var result durable.Result
	var stored state
	err := c.insist(term, func(ctx context.Context) (err error) {
		if result, err = c.store.apply(ctx, t); err == nil && !result.OK { // an earlier attempt may have succeeded
			result.Revision, err = c.store.get(ctx, key, &stored)
		}
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case result.OK || stored.Commit == next.Commit:
		c.state, c.stateAt = next, result.Revision
		return nil, nil
	case result.Revision != c.stateAt || result.Current[own+1].Revision != c.specAt: // by another owner, or a release
		return nil, sources.ErrChanged
	}
	return result.Current[:own], nil
}

// report shows the lag and the error to operators.
func (c *consumer) report(term context.Context, lag int64, failure error) {
	const maxErrorBytes = 2000
	now := status{Node: c.owner.Node, Lag: lag}
	if failure != nil {
		now.Error = fmt.Sprintf("%.*s", maxErrorBytes, c.spec.redact(yr.Reason(failure)))
		if c.reported.Error == "" {
			c.opt.Log.Warn().Stringer("trigger", c.spec.ID).Str("error", now.Error).Msg("a trigger does not read")
		}
	}
	letters, _ := c.store.keptLetters(term, c.spec.ID, c.state.DeadLetters) // the next report corrects the meter
	c.meters.Store(c.spec.ID, meter{now, c.state.Messages, letters})
	if now != c.reported {
		w := put(c.spec.ID.key(statusPrefix), now)
		w.Lease = c.owner.Lease
		if c.writeAsOwner(term, w) == nil {
			c.reported = now
		}
	}
}

func (c *consumer) withdrawStatus(term context.Context) {
	c.meters.Delete(c.spec.ID)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(term), time.Second)
	defer cancel()
	_ = c.writeAsOwner(ctx, deletion(c.spec.ID.key(statusPrefix))) // it also ends with the lease
}

func (c *consumer) writeAsOwner(ctx context.Context, w durable.Write) error {
	fence := durable.Condition{Key: c.spec.ID.key(ownersPrefix), Revision: c.owner.Term}
	_, err := c.store.apply(ctx, durable.Txn{If: []durable.Condition{fence}, Do: []durable.Write{w}})
	return err
}
