package triggers

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/pkg/durable"
	"yr/workloads/actors"
	"yr/workloads/appspec"
	"yr/workloads/tasks"
	"yr/workloads/triggers/sources"
)

func drawMessage(t *rapid.T) sources.Message {
	size := rapid.SampledFrom([]int{0, 0, 0, 0, 700, 30_000, 250_000, tasks.MaxInput}).Draw(t, "size")
	filling := rapid.SampledFrom([]string{"x", "<", "\x01", "\xff"}).Draw(t, "filling")
	return sources.Message{
		Key:  []byte(rapid.SampledFrom([]string{"ada", "grace", "", "\n"}).Draw(t, "key")),
		Body: fmt.Appendf(nil, `"%s"`, bytes.Repeat([]byte(filling), size)),
		ID:   rapid.SampledFrom([]string{"", "", "a", "b"}).Draw(t, "ID"),
	}
}

// checkFits fails if the records or the controller of tasks would refuse a batch, which would block its trigger.
func checkFits(t *rapid.T, b *batch) {
	inline, inputs := 0, 0
	count := func(size int) {
		if size <= durable.MaxInline {
			inline += size
		}
	}
	for _, w := range append(b.txn.Do, put("state", b.next)) {
		count(len(w.Key) + len(w.Value))
	}
	for _, m := range b.toActors {
		count(len(m.Payload.Data) + 2*bytesPerWrite)
	}
	for _, argument := range b.next.Pending {
		require.True(t, json.Valid(taskInput(argument)))
		inputs += len(taskInput(argument))
	}
	require.LessOrEqual(t, len(b.txn.If)+len(b.txn.Do)+len(b.toActors)+3, durable.MaxTxn)
	require.LessOrEqual(t, inline, durable.MaxTxnBytes)
	require.True(t, inputs <= tasks.MaxBatchBytes || len(b.next.Pending) == 1 && inputs <= tasks.MaxInput)
}

func TestEveryMessageIsInOneBatchAndEveryBatchFits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &consumer{spec: Spec{Trigger: appspec.Trigger{
			Decode:   rapid.SampledFrom([]string{appspec.DecodeJSON, appspec.DecodeText, appspec.DecodeBytes}).Draw(t, "decode"),
			Envelope: rapid.Bool().Draw(t, "envelope"),
		}}}
		for range rapid.SampledFrom([]int{0, 0, 1, 3, appspec.MaxSinks}).Draw(t, "sinks") {
			c.routes = append(c.routes, route{appspec.Sink{System: "s", Actor: "s", Method: "m"}, actors.Class})
		}
		var messages []sources.Message
		for range rapid.IntRange(1, 3).Draw(t, "large") {
			messages = append(messages, drawMessage(t))
		}
		for i := range rapid.SampledFrom([]int{0, maxBatch - 3}).Draw(t, "small") {
			messages = append(messages, sources.Message{Key: []byte("k"), Body: []byte("1"), ID: fmt.Sprint(i)})
		}
		distinct := map[string]bool{}
		for i, m := range messages {
			if messages[i].Partition, messages[i].After.Next = "p", int64(i+1); m.ID == "" {
				distinct[fmt.Sprint(i)] = true
			} else {
				distinct[m.ID+"/"+string(m.Key)+string(m.Body)] = true
			}
		}
		passedOn, known := 0, map[string]bool{}
		for rest := messages; len(rest) > 0; {
			b, count := c.fill(rest, known)
			require.Positive(t, count)
			require.Equal(t, rest[count-1].After, b.next.Positions["p"])
			checkFits(t, b)
			passedOn += len(b.next.Pending) + len(b.toActors)/max(1, len(c.routes))
			c.state, rest = b.next, rest[count:]
		}
		require.EqualValues(t, len(distinct)-passedOn, c.state.DeadLetters)
		require.EqualValues(t, len(distinct), c.state.Messages)
	})
}

func TestAFieldNamesAnActor(t *testing.T) {
	for body, want := range map[string]string{
		`{"id": "é\u00e9"}`: "éé", `{"id": 12345678901234567890}`: "12345678901234567890",
		`{"id": null}`: "", `{"id": {}}`: "", `{"id": true}`: "", `{"ID": "a"}`: "", `["id"]`: "", ``: "",
	} {
		require.Equal(t, want, string(fieldOf([]byte(body), "id")), body)
	}
}

func TestAnErrorShowsNoSecret(t *testing.T) {
	source := appspec.Source{Kafka: "$BROKER", Topic: "orders"}
	s, err := NewSpec("t", "a", appspec.Trigger{Name: "n", Source: source, Task: "f"}, map[string]string{"BROKER": "hidden:9092"})
	require.NoError(t, err)
	require.Equal(t, "no broker at $BROKER has orders", s.redact("no broker at hidden:9092 has orders"))
}
