package triggers

// One transaction stores a batch: the positions after it, the receipts of its IDs, its dead letters, and either its
// messages to actors or the arguments of its tasks.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/workloads/actors"
	"yr/workloads/appspec"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
	"yr/workloads/triggers/sources"
)

// A batch ends at any of these limits, but has at least one message.
const (
	maxBatch       = tasks.MaxBatch
	maxBatchWrites = durable.MaxTxn - 8
	maxBatchBytes  = tasks.MaxBatchBytes * 3 / 4
	bytesPerWrite  = 400 // besides the message's own, roughly
)

// batch is a transaction that is being filled.
type batch struct {
	next     state
	txn      durable.Txn
	toActors []actors.Message
	bytes    int
}

// storeBatch stores the first messages, and returns how many. hasTasks says that state.Pending is new.
func (c *consumer) storeBatch(term context.Context, messages []sources.Message) (count int, hasTasks bool, _ error) {
	repeated := map[string]bool{} // receipts that exist already
	for {
		b, count := c.fill(messages, maps.Clone(repeated))
		err := c.insist(term, func(context.Context) error {
			writes, err := c.opt.Actors.FeedWrites(b.next.Feed, b.toActors)
			b.txn.Do = append(b.txn.Do, writes...)
			return err
		})
		if err != nil {
			return 0, false, err
		}
		conflicts, err := c.commit(term, b.next, b.txn)
		if err != nil || conflicts == nil {
			return count, len(b.next.Pending) > 0, err
		}
		for _, receipt := range conflicts {
			if receipt.Revision != 0 {
				repeated[receipt.Key] = true
			}
		}
	}
}

// fill makes a batch of the first messages. It leaves out those whose receipts are known, and adds the others' to known.
//
// hot: once per batch.
func (c *consumer) fill(messages []sources.Message, known map[string]bool) (b *batch, count int) {
	b = &batch{next: c.state}
	b.next.Positions, b.next.Pending, b.next.Task = sources.Positions{}, nil, ""
	maps.Copy(b.next.Positions, c.state.Positions)
	for ; count < len(messages); count++ {
		m := &messages[count]
		if receipt := c.receiptOf(m); !m.OnlyPosition && !known[receipt] {
			d := c.decode(m)
			if count > 0 && !b.fits(&d) {
				break
			}
			c.add(b, m, &d)
			if receipt != "" {
				known[receipt] = true
				b.txn.If = append(b.txn.If, durable.Condition{Key: receipt})
				b.txn.Do = append(b.txn.Do, durable.Write{Key: receipt, TTL: ReceiptTTL})
			}
		}
		if m.Partition != "" {
			b.next.Positions[m.Partition] = m.After
		}
	}
	if len(b.next.Pending) > 0 {
		b.next.Batches, b.next.Task = b.next.Batches+1, c.spec.Trigger.Task
	}
	return b, count
}

// receiptOf returns "" for a message without an ID. The body counts too, so an ID that a publisher uses for different
// messages loses none of them.
func (c *consumer) receiptOf(m *sources.Message) string {
	if m.ID == "" {
		return ""
	}
	digest := sha256.Sum256(fmt.Appendf(nil, "%q%q%x", m.ID, m.Key, sha256.Sum256(m.Body)))
	return fmt.Sprintf("%s/%x", c.spec.ID.key(receiptsPrefix), digest[:16])
}

func (b *batch) fits(d *decoded) bool {
	const receiptOperations = 2 // a condition and a write
	operations := len(b.txn.If) + len(b.txn.Do) + len(b.toActors) + receiptOperations + max(1, len(d.toActors))
	return operations <= maxBatchWrites && b.bytes+d.bytes <= maxBatchBytes
}

func (c *consumer) add(b *batch, m *sources.Message, d *decoded) {
	b.bytes += d.bytes
	if m.Lost == "" {
		b.next.Messages++
	}
	switch {
	case d.err != nil:
		c.addDeadLetter(b, appspec.TriggerDeadLetter{
			Position: m.Label, Error: yr.Reason(d.err), Key: m.Key, Headers: m.Headers, Body: m.Body,
		})
	case d.argument != nil:
		b.next.Pending = append(b.next.Pending, d.argument)
	default:
		b.toActors = append(b.toActors, d.toActors...)
	}
}

func (c *consumer) addDeadLetter(b *batch, letter appspec.TriggerDeadLetter) {
	b.next.DeadLetters++
	letter.Number, letter.Time = b.next.DeadLetters, time.Now().UTC()
	b.txn.Do = append(b.txn.Do, put(c.spec.ID.letterKey(letter.Number), letter))
}

// startPending starts the tasks of the last batch. Their controller ignores a repetition.
func (c *consumer) startPending(term context.Context) error {
	if len(c.state.Pending) == 0 {
		return nil
	}
	const maxPreview = 200
	request := controller.Batch{Feed: c.state.Feed, Number: c.state.Batches, Function: c.spec.Trigger.Task}
	for _, argument := range c.state.Pending {
		request.Inputs = append(request.Inputs, taskInput(argument))
		request.Preview = append(request.Preview, fmt.Sprintf("%.*s", maxPreview, argument))
	}
	hasTask := request.Function != "" // otherwise a release has changed the trigger since the batch was stored
	if !hasTask {
		request.Function = c.state.Task
	}
	var isTaskGone bool
	err := c.insist(term, func(ctx context.Context) error {
		err := c.startTasks(ctx, request)
		if isTaskGone = !hasTask && errors.Is(err, yr.ObjectNotFound); isTaskGone {
			return nil
		}
		return err
	})
	if err != nil || !isTaskGone {
		return err
	}
	b := &batch{next: c.state}
	b.next.Pending, b.next.Task = nil, ""
	for _, argument := range c.state.Pending {
		c.addDeadLetter(b, appspec.TriggerDeadLetter{Error: "a release has removed task " + c.state.Task, Body: argument})
	}
	_, err = c.commit(term, b.next, b.txn)
	return err
}

// askBacklog updates c.backlog, and fails if the task is not released.
func (c *consumer) askBacklog(ctx context.Context) error {
	if c.spec.Trigger.Task == "" {
		return nil
	}
	return c.startTasks(ctx, controller.Batch{Function: c.spec.Trigger.Task})
}

func (c *consumer) startTasks(ctx context.Context, request controller.Batch) error {
	backlog, err := c.opt.StartTasks(ctx, c.spec.ID.Tenant, c.spec.ID.Application, request)
	if err == nil {
		c.backlog = backlog.Ready
	}
	return err
}
