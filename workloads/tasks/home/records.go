package home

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

// What lies where. Code, values, steps and logs are the user's bytes; the rest is a byte for the format, then MessagePack,
// or for an invocation protobuf.
const (
	format = 1

	wantedKey     = "tasks/wanted"
	seatKey       = "tasks/seat"      // the home of all projects, or that they are spread
	sharePrefix   = "tasks/shares/"   // see ownership.Shares
	queuePrefix   = "tasks/queues/"   // QUEUE: the directory
	noticePrefix  = "tasks/notices/"  // SHARE/RANDOM ID
	crowdedPrefix = "tasks/crowded/"  // NODE: it finds no room for a function that has so many workers
	numberKey     = "tasks/number"    // the last one that a version or queue was given
	projectPrefix = "tasks/projects/" // NAME
	versionPrefix = "tasks/versions/" // ID
	codePrefix    = "tasks/code/"     // VERSION
	tallyPrefix   = "tasks/tallies/"  // QUEUE
	valuePrefix   = "tasks/values/"   // QUEUE DIGEST
	usePrefix     = "tasks/uses/"     // QUEUE DIGEST: the place of the last invocation that needs the value
	workerPrefix  = "tasks/workers/"  // INSTANCE: the IDs that it was last handed
	keyPrefix     = "tasks/keys/"     // DIGEST: the IDs that a key, or a request, has started
	sourcePrefix  = "tasks/sources/"  // DIGEST: an environment that waits for its version
	taskPrefix    = "tasks/i/"        // ID
	readyPrefix   = "tasks/r/"        // QUEUE PRIORITY PLACE ID: a copy of the invocation, if that is small
	duePrefix     = "tasks/d/"        // TIME ID
	extraPrefix   = "tasks/x/"        // ID/child/ID, ID/waiter/ID, ID/step/DIGEST, ID/described/DIGEST, ID/sent/DIGEST, ID/event/DIGEST/N, ID/log/ATTEMPT/END
	// and ID/pending/DIGEST/N, ID/first/DIGEST (the lowest number of an event that may be pending), ID/key/DIGEST (of a send)
	movedPrefix = "tasks/moved/"  // QUEUE ID: the invocation runs that queue's code
	statePrefix = "tasks/s/"      // STATE/ID
	groupPrefix = "tasks/groups/" // DIGEST
	linePrefix  = "tasks/lines/"  // DIGEST PLACE: an ID that is held in that group
	roomyPrefix = "tasks/roomy/"  // DIGEST: that group has room for the next in its line; its project

	idLen = 36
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

// movedKey is empty for an invocation that was never moved.
func movedKey(v *tasks.Invocation) string {
	if v.Moved == 0 {
		return ""
	}
	return movedPrefix + v.Moved.Prefix() + string(v.ID)
}
func lineKey(group string, place int) string { return linePrefix + group + sortable(int64(place)) }
func keyKey(f *tasks.Function, key string) string {
	return keyPrefix + digest(f.Project, f.Name, key)
}

func (q *queue) readyKey(v *tasks.Invocation) string {
	urgency := [1]byte{byte(tasks.MaxPriority - v.Priority)} //nolint:gosec // 0 to 200
	return q.prefix + hex.EncodeToString(urgency[:]) + sortable(v.ID.Place()) + string(v.ID)
}

// idIn is the ID that a key ends with.
func idIn(key string) tasks.ID { return tasks.ID(key[len(key)-idLen:]) }

// queueIn is the queue that a key ends with.
func queueIn(key string) tasks.Queue { return tasks.ID(key[strings.LastIndex(key, "/")+1:]).Queue() }

// timeIn is the time that a key of dueAt or dueKey has.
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

// encode returns nil for what has text that is not UTF-8.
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
