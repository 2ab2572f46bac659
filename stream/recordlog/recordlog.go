// Package recordlog stores replicated streams in the cluster's records.
//
// A stream has three kinds of records. LAST is the ID of a batch's last element, in 16 hexadecimal digits.
//
//	streams/heads/TENANT/ID          its home and its state, as JSON
//	streams/batches/TENANT/ID/LAST   the elements of one commit
//	streams/index/TENANT/ID/LAST     that batch's offset; it lets Trim find batches without reading them
//
// Every commit rewrites the head under the condition that its revision is unchanged. A node takes a stream over by
// such a commit, so all later commits of the previous home fail. It also rewrites the empty record streams/takeovers,
// so that a home needs one read to know that it has lost none of its streams.
package recordlog

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/yr"
	"yr/stream"
)

const (
	heads     = "streams/heads/"
	batches   = "streams/batches/"
	index     = "streams/index/"
	takeovers = "streams/takeovers"

	// version is the format of a head and of its stream's other records.
	version = 1
	// batchHeader is the size of the first ID, the last ID and the size, which precede a batch's blocks.
	batchHeader = 3 * 8
)

var le = binary.LittleEndian

// ErrFenced means that the head has changed since it was read.
var ErrFenced error = yr.E("replicated stream", yr.StreamNotFound, "another node has taken it over")

// Log is a stream as of one revision of its head. It is a value: Commit returns its successor.
// The exported fields are the head.
type Log struct {
	Version int             `json:"v"`
	Tenant  yr.Tenant       `json:"tenant"`
	Name    []byte          `json:"name"`
	ID      yr.ID           `json:"id"` // differs from that of any earlier stream with the same name
	Home    yr.Tag          `json:"home"`
	Deleted bool            `json:"deleted,omitempty"` // only Purge remains to be done
	State   json.RawMessage `json:"state"`             // the broker's

	store    durable.Store
	revision durable.Revision // 0 before the first commit
}

// New returns a log that its first Commit creates.
func New(store durable.Store, k stream.Key, id yr.ID) Log {
	return Log{Version: version, Tenant: k.Tenant, Name: []byte(k.Name), ID: id, store: store}
}

// Open reads a stream's head. A stream without a head is returned as Deleted.
func Open(ctx context.Context, store durable.Store, k stream.Key, id yr.ID) (Log, error) {
	l := New(store, k, id)
	record, found, err := store.Get(ctx, l.path(heads))
	if err != nil {
		return l, err
	}
	if !found {
		l.Deleted = true
		return l, nil
	}
	return decodeHead(store, record)
}

// List returns the streams of all tenants.
func List(ctx context.Context, store durable.Store) (logs []Log, _ error) {
	for record, err := range durable.All(ctx, store, heads) {
		if err != nil {
			return nil, err
		}
		if l, err := decodeHead(store, record); err == nil { // Open reports an unknown format to the stream's users
			logs = append(logs, l)
		}
	}
	return logs, nil
}

func decodeHead(store durable.Store, record durable.Record) (Log, error) {
	l := Log{store: store, revision: record.Revision}
	if json.Unmarshal(record.Value, &l) != nil || l.Version != version {
		return Log{}, yr.E("read "+record.Key, yr.VersionMismatch, "its format %d is unknown; upgrade this node", l.Version)
	}
	return l, nil
}

// Key returns the stream's name.
func (l Log) Key() stream.Key { return stream.Key{Tenant: l.Tenant, Name: string(l.Name)} }

func (l Log) path(kind string) string {
	return kind + url.PathEscape(string(l.Tenant)) + "/" + l.ID.String()
}

func (l Log) key(kind string, last uint64) string { return fmt.Sprintf("%s/%016x", l.path(kind), last) }

// Commit stores the head, and the batch if it has elements, in one transaction.
func (l Log) Commit(ctx context.Context, batch stream.Batch) (Log, error) {
	return l.commit(ctx, batch)
}

// TakeOver makes a node the stream's home. That may be the present home, after a restart.
func (l Log) TakeOver(ctx context.Context, home yr.Tag) (Log, error) {
	if l.Home == home {
		return l.commit(ctx, stream.Batch{})
	}
	l.Home = home
	return l.commit(ctx, stream.Batch{}, durable.Write{Key: takeovers})
}

// LastTakeover returns the revision at which any stream last got another home, or 0.
func LastTakeover(ctx context.Context, store durable.Store) (durable.Revision, error) {
	record, _, err := store.Get(ctx, takeovers)
	return record.Revision, err
}

func (l Log) commit(ctx context.Context, batch stream.Batch, more ...durable.Write) (Log, error) {
	head, err := json.Marshal(l)
	if err != nil {
		return l, err
	}
	txn := durable.Txn{
		If: []durable.Condition{{Key: l.path(heads), Revision: l.revision}},
		Do: append([]durable.Write{{Key: l.path(heads), Value: head}}, more...),
	}
	if batch.Blocks != nil {
		header := le.AppendUint64(le.AppendUint64(le.AppendUint64(nil, batch.First), batch.Last), batch.Size)
		txn.Do = append(txn.Do,
			durable.Write{Key: l.key(batches, batch.Last), Value: append(header, batch.Blocks...)},
			durable.Write{Key: l.key(index, batch.Last), Value: le.AppendUint64(nil, batch.Offset)})
	}
	result, err := l.store.Apply(ctx, txn)
	if err != nil {
		return l, err
	}
	if !result.OK {
		return l, ErrFenced
	}
	l.revision = result.Revision
	return l, nil
}

// CheckHome returns ErrFenced if the stream has another home by now, or was deleted.
func (l Log) CheckHome(ctx context.Context) error {
	current, err := Open(ctx, l.store, l.Key(), l.ID)
	if err == nil && (current.Deleted || current.Home != l.Home) {
		return ErrFenced
	}
	return err
}

// Read returns about 4 MiB of batches. The first has the element with this ID, which must have been committed.
func (l Log) Read(ctx context.Context, id uint64) (list []stream.Batch, _ error) {
	page, err := l.store.Range(ctx, l.key(batches, id), l.key(batches, math.MaxUint64), 0)
	if err != nil && !errors.Is(err, durable.ErrCorrupt) {
		return nil, err
	}
	for _, record := range page.Records {
		if v := record.Value; len(v) > batchHeader {
			list = append(list, stream.Batch{
				First: le.Uint64(v), Last: le.Uint64(v[8:]), Size: le.Uint64(v[16:]), Blocks: v[batchHeader:],
			})
		}
	}
	if len(list) > 0 && list[0].First <= id {
		return list, nil
	}
	if err := l.CheckHome(ctx); err != nil { // a later home may have trimmed the element
		return nil, err
	}
	return nil, yr.E("receive from stream "+string(l.Name), yr.StreamDamaged,
		"no master that responds has an intact copy of the elements from %d on; start all masters, or restore a backup", id)
}

// Trim deletes the batches that end at or before an element, and returns the offset of the last of them, or 0.
// It needs no condition, because a committed acknowledgment is never taken back.
func (l Log) Trim(ctx context.Context, id uint64) (offset uint64, _ error) {
	for from := l.key(index, 0); ; {
		page, err := l.store.Range(ctx, from, l.key(index, id)+"\x00", durable.MaxTxn/2)
		if err != nil || len(page.Records) == 0 {
			return offset, err
		}
		var txn durable.Txn
		for _, record := range page.Records {
			txn.Do = append(txn.Do, durable.Write{Key: record.Key, Delete: true},
				durable.Write{Key: batches + strings.TrimPrefix(record.Key, index), Delete: true})
		}
		if _, err := l.store.Apply(ctx, txn); err != nil {
			return offset, err
		}
		last := page.Records[len(page.Records)-1]
		from, offset = last.Key, le.Uint64(last.Value)
		if !page.More {
			return offset, nil
		}
	}
}

// Purge removes all records of a deleted stream. The head goes last, so that an interrupted purge can be found.
func (l Log) Purge(ctx context.Context) error {
	if _, err := l.Trim(ctx, math.MaxUint64); err != nil {
		return err
	}
	return durable.Delete(ctx, l.store, l.path(heads))
}
