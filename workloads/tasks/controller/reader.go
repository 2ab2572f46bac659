package controller

import (
	"context"
	"strconv"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// Reader reads committed invocations and their logs, steps, events and values. It bypasses the event loop, and is safe for concurrent use.
type Reader struct{ records durable.Store }

// Get reads an invocation.
func (rd Reader) Get(ctx context.Context, id tasks.ID) (v *tasks.Invocation, err error) {
	found := false
	if id.Valid() {
		found, err = read(ctx, rd.records, taskKey(id), &v)
	}
	if err == nil && !found {
		err = tasks.About(id, tasks.ErrNoInvocation)
	}
	return v, err
}

// Log returns part of an attempt's output, starting at a byte offset. The result is empty if there is no more output yet.
func (rd Reader) Log(ctx context.Context, id tasks.ID, attempt int, from int64) (text []byte, err error) {
	prefix := logOf(id, attempt)
	page, err := rd.records.Range(ctx, prefix+sortable(from+1), durable.PrefixEnd(prefix), 0)
	for _, r := range page.Records {
		end, _ := strconv.ParseInt(r.Key[len(prefix):], 16, 64)
		text = append(text, r.Value[max(0, int64(len(r.Value))-(end-from)):]...)
		from = end
	}
	return text, err
}

// AddResults copies results into the descriptions of succeeded steps, which saves a replay one request for each step.
// It stops after about tasks.MaxOutput bytes.
func (rd Reader) AddResults(ctx context.Context, id tasks.ID, steps []tasks.Step) error {
	size := 0
	for i := range steps {
		s := &steps[i]
		if len(s.Value) > 0 || s.Outcome != "succeeded" || s.Again || size > tasks.MaxOutput {
			continue
		}
		result, err := rd.Step(ctx, id, s.Name)
		if err != nil {
			return err
		}
		s.Returned = result
		size += len(result)
	}
	return nil
}
