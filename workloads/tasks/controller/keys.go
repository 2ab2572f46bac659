package controller

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/portable"
	"yr/workloads/tasks"
)

// The layout of the records. Code, values, step results and logs are stored as the user's bytes. Every other value is a format byte
// followed by MessagePack, or by protobuf for an invocation.
const (
	format = 1

	enabledKey            = "tasks/wanted"
	lockKey               = "tasks/seat"       // the owner of all projects, or shardedMark
	shardPrefix           = "tasks/shares/"    // see ownership.Shards
	queuePrefix           = "tasks/queues/"    // QUEUE: a directory entry
	signalPrefix          = "tasks/notices/"   // SHARD/RANDOM ID: a signal
	capacityRequestPrefix = "tasks/crowded/"   // NODE: the size of a pool for which that node finds no capacity
	counterKey            = "tasks/number"     // the last number allocated to a version or queue
	projectPrefix         = "tasks/projects/"  // NAME
	schedulePrefix        = "tasks/schedules/" // PROJECT: see Catalog.putProject
	versionPrefix         = "tasks/versions/"  // ID
	codePrefix            = "tasks/code/"      // VERSION
	statsPrefix           = "tasks/tallies/"   // QUEUE
	valuePrefix           = "tasks/values/"    // QUEUE DIGEST
	usePrefix             = "tasks/uses/"      // QUEUE DIGEST: the sequence of the last invocation that needs the value
	workerPrefix          = "tasks/workers/"   // INSTANCE: the IDs last assigned to the worker
	feedPrefix            = "tasks/feeds/"     // FEED: the number of its last batch
	idempotencyPrefix     = "tasks/keys/"      // DIGEST: the IDs started under an idempotency key or request ID
	sourcePrefix          = "tasks/sources/"   // DIGEST: a prepared environment
	taskPrefix            = "tasks/i/"         // ID
	readyPrefix           = "tasks/r/"         // QUEUE PRIORITY SEQUENCE ID: a copy of the invocation, if it is small
	duePrefix             = "tasks/d/"         // TIME ID
	extraPrefix           = "tasks/x/"         // ID/child/ID, ID/waiter/ID, ID/step/DIGEST, ID/described/DIGEST, ID/sent/DIGEST, ID/event/DIGEST/N, ID/log/ATTEMPT/END
	// and ID/pending/DIGEST/N, ID/first/DIGEST (the lowest number of an event that may be pending), ID/key/DIGEST (of a send)
	movedPrefix      = "tasks/moved/"  // QUEUE ID: the invocation runs that queue's code
	statePrefix      = "tasks/s/"      // STATE/ID
	groupPrefix      = "tasks/groups/" // DIGEST
	groupQueuePrefix = "tasks/lines/"  // DIGEST POSITION: the ID of an invocation that the group holds back
	admittablePrefix = "tasks/roomy/"  // DIGEST: the project of a group that can admit an invocation

	projectDataPrefix = "tasks/p/"       // DIGEST/schedule/DIGEST, DIGEST/ended/TIME ID, DIGEST/used/TIME QUEUE DIGEST
	uploadPrefix      = "tasks/uploads/" // QUEUE DIGEST: no start has used the value since its upload
	holdPrefix        = "tasks/holds/"   // ID, and the ID or the value that it holds: the holder's round
	holderPrefix      = "tasks/holders/" // QUEUE DIGEST ID: the invocation holds the value

	idLen             = 36
	queueLen          = 12 // of Queue.Prefix
	valueNameLen      = queueLen + 32
	priorityPrefixLen = len(readyPrefix) + queueLen + 2 // of a ready key up to its priority
)

func taskKey(id tasks.ID) string                   { return taskPrefix + string(id) }
func extrasOf(id tasks.ID) string                  { return extraPrefix + string(id) + "/" }
func childrenOf(id tasks.ID) string                { return extrasOf(id) + "child/" }
func waitersOf(id tasks.ID) string                 { return extrasOf(id) + "waiter/" }
func resultsOf(id tasks.ID) string                 { return extrasOf(id) + "step/" }
func describedOf(id tasks.ID) string               { return extrasOf(id) + "described/" }
func logOf(id tasks.ID, n int) string              { return fmt.Sprintf("%slog/%d/", extrasOf(id), n) }
func dueAt(t tasks.Time) string                    { return duePrefix + sortable(t) }
func dueKey(v *tasks.Invocation) string            { return dueAt(v.Due()) + string(v.ID) }
func stepKey(id tasks.ID, name string) string      { return resultsOf(id) + digest(name) }
func describedKey(id tasks.ID, name string) string { return describedOf(id) + digest(name) }
func sentKey(id tasks.ID, name string) string      { return extrasOf(id) + "sent/" + digest(name) }
func eventKey(id tasks.ID, e tasks.Event) string {
	return fmt.Sprintf("%sevent/%s/%d", extrasOf(id), digest(e.Name), e.Number)
}
func pendingOf(id tasks.ID) string { return extrasOf(id) + "pending/" }
func pendingKey(id tasks.ID, e tasks.Event) string {
	return pendingOf(id) + digest(e.Name) + "/" + sortable(int64(e.Number))
}
func firstKey(id tasks.ID, name string) string { return extrasOf(id) + "first/" + digest(name) }

func dataOf(project string) string          { return projectDataPrefix + digest(project) + "/" }
func schedulesOf(project string) string     { return dataOf(project) + "schedule/" }
func taskExpiriesOf(project string) string  { return dataOf(project) + "ended/" }
func valueExpiriesOf(project string) string { return dataOf(project) + "used/" }
func holdsOf(id tasks.ID) string            { return holdPrefix + string(id) }
func holdersOf(value string) string         { return holderPrefix + value }
func readersOf(id tasks.ID) string          { return extrasOf(id) + "reader/" }

// movedKey is empty for an invocation that was never moved.
func movedKey(v *tasks.Invocation) string {
	if v.Moved == 0 {
		return ""
	}
	return movedPrefix + v.Moved.Prefix() + string(v.ID)
}
func groupQueueKey(group string, position int) string {
	return groupQueuePrefix + group + sortable(int64(position))
}
func idempotencyKey(f *tasks.Function, key string) string {
	return idempotencyPrefix + digest(f.Project, f.Name, key)
}

func (q *queue) readyKey(v *tasks.Invocation) string {
	urgency := [1]byte{byte(tasks.MaxPriority - v.Priority)} //nolint:gosec // 0 to 200
	return q.prefix + hex.EncodeToString(urgency[:]) + sortable(v.ID.Sequence()) + string(v.ID)
}

// idIn returns the invocation ID at the end of a key.
func idIn(key string) tasks.ID { return tasks.ID(key[len(key)-idLen:]) }

// queueIn returns the queue at the end of a key.
func queueIn(key string) tasks.Queue { return tasks.ID(key[strings.LastIndex(key, "/")+1:]).Queue() }

// timeIn returns the time in a key made by dueAt or dueKey.
func timeIn(key string) tasks.Time {
	at, _ := strconv.ParseInt(key[len(duePrefix):][:16], 16, 64)
	return tasks.Time(at)
}

func sortable[N ~int64](n N) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n))
	return hex.EncodeToString(b[:])
}

func digest(parts ...string) string {
	sum := sha256.New()
	for _, part := range parts {
		fmt.Fprintf(sum, "%d %s", len(part), part)
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// encode returns nil if v contains a string that is not UTF-8.
func encode(v any) []byte {
	b, err := portable.Append([]byte{format}, v, nil)
	if err != nil {
		return nil
	}
	return b
}

func decode(r durable.Record, into any) (err error) {
	if len(r.Value) == 0 || r.Value[0] != format {
		return fmt.Errorf("record %s was written by a later yr: %w", r.Key, durable.ErrFormat)
	}
	if v, ok := into.(**tasks.Invocation); ok {
		*v, err = tasks.Unpack(idIn(r.Key), r.Value[1:])
		return err
	}
	return portable.Decode(r.Value[1:], into, nil)
}

func read(ctx context.Context, s durable.Store, key string, into any) (bool, error) {
	r, found, err := s.Get(ctx, key)
	if found {
		err = decode(r, into)
	}
	return found && err == nil, err
}
