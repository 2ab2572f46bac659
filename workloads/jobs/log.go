package jobs

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/share"
	core "yr/pkg/yr"
	"yr/workloads/ownership"
)

// A job's log is stored in fixed-size pages. The last page is rewritten as it grows, and the oldest pages are deleted.
const (
	// MaxLog is the number of bytes kept from the end of a job's output.
	MaxLog    = 4 << 20
	pageBytes = 16 << 10

	truncationNote = "[yr: output is left out here; `yr logs %s` has all of it]\n"
)

func logPrefix(lease durable.Lease) string { return fmt.Sprintf("%s%d/", logsPrefix, lease) }

// pageKey returns the key of the page that contains a log offset.
func pageKey(lease durable.Lease, at int64) string {
	return fmt.Sprintf("%s%012d", logPrefix(lease), at/pageBytes)
}

// chargeKey makes the log count for the job's tenant.
func (item workItem) chargeKey() string {
	return share.ChargeKey(share.JobOutput, item.Tenant, item.Lease, min(item.Logged, MaxLog))
}

// appendLog appends text to the log, and stores the read offset in the same transaction. After an error it is safe to repeat the call,
// whether or not the write took effect.
func (js *Jobs) appendLog(ctx context.Context, item *workItem, text []byte, read int64) error {
	next := *item
	next.Read, next.Logged = read, item.Logged+int64(len(text))
	begun := item.Logged % pageBytes
	if begun > 0 {
		last, _, err := js.opt.Records.Get(ctx, pageKey(item.Lease, item.Logged))
		if err != nil {
			return err
		}
		if last.Size < begun {
			return notFound(item.ID)
		}
		text = slices.Concat(last.Value[:begun], text)
	}
	writes := []durable.Write{{Key: item.key, Value: encode(next)}}
	if old, charge := item.chargeKey(), next.chargeKey(); old != charge && js.opt.Shares.HasDefault(item.Tenant) {
		writes = append(writes, durable.Write{Key: old, Delete: true}, durable.Write{Key: charge, Lease: item.Lease})
	}
	at := item.Logged - begun
	for page := range slices.Chunk(text, pageBytes) {
		writes = append(writes, durable.Write{Key: pageKey(item.Lease, at), Value: page, Lease: item.Lease})
		if at > MaxLog {
			writes = append(writes, durable.Write{Key: pageKey(item.Lease, at-MaxLog-1), Delete: true})
		}
		at += pageBytes
	}
	txn := durable.Txn{If: item.fence, Do: writes, UseReserve: item.stopping}
	if result, err := js.opt.Records.Apply(ctx, txn); err != nil || !result.OK {
		return cmp.Or(err, ownership.ErrLeaseLost)
	}
	*item = next
	return nil
}

// Log writes a job's output. With follow, it continues until the job ends.
func (js *Jobs) Log(ctx context.Context, tenant core.Tenant, id string, follow bool, to io.Writer) error {
	var at int64
	var lease durable.Lease
	for {
		j, err := js.current(ctx, tenant, id) // read first: if the job has ended, the log read afterwards is complete
		if err != nil {
			return err
		}
		if lease != 0 && lease != j.lease {
			return notFound(id)
		}
		lease = j.lease
		var text []byte
		if text, at, err = js.readLog(ctx, j, at); err == nil && len(text) > 0 {
			_, err = to.Write(text)
		}
		if err != nil || !follow || j.State.Ended() {
			return core.Wrap("log of job "+id, core.Communication, err)
		}
		if !retry.Sleep(ctx, pollInterval) {
			return core.Wrap("log of job "+id, core.Interrupted, ctx.Err())
		}
	}
}

// readLog returns the log from an offset, and the offset of its end.
func (js *Jobs) readLog(ctx context.Context, j job, at int64) (text []byte, next int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	prefix := logPrefix(j.lease)
	err = js.scan(ctx, prefix, pageKey(j.lease, at), func(r durable.Record) error {
		page, err := strconv.ParseInt(strings.TrimPrefix(r.Key, prefix), 10, 64)
		if err != nil {
			return err
		}
		begin := page * pageBytes
		if begin > at {
			text, at = fmt.Appendf(text, truncationNote, j.Instance), begin
		}
		text = append(text, r.Value[min(at-begin, r.Size):]...)
		at = begin + r.Size
		return nil
	})
	return text, at, err
}
