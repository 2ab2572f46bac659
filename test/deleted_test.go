package test

import (
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

const storeMarks = `
import json
from yr import actors
mark = json.loads(sys.argv[1])
yr.init()

def large(kind):
    return mark[kind] + os.urandom(150_000).hex()

for kind, value in ("key", mark["key"]), ("large-key", large("large-key")):
    yr.kv_write(kind, value.encode(), write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)

producer = yr.create_stream_producer(mark["stream's name"], yr.ProducerConfig(extend_config={"replicated": "true"}))
producer.send(mark["element"].encode())
producer.close()

class Diary(actors.Actor[str]):
    def note(self, text):
        self.state = text
actors.register(Diary)
Diary.named("mine").note(mark["actor"])

@yr.task
def child(text):
    pass

@yr.task
def work(argument, hidden):
    yr.tasks.wait_for("go")
    log, for_child, result = (text[::-1] for text in hidden)
    print(log)
    child.start(for_child).result()
    return result

work.start(large("open task"), [])
ends = work.start(large("argument"), [mark[kind][::-1] for kind in ("task's log", "child", "result")])
ends.send("go", mark["event"])
ends.result()
`

const deleteMarks = `
yr.init()
yr.kv_del(["key", "large-key"])
yr.delete_stream(sys.argv[1])
`

func TestWhatWasDeletedIsInNoLaterBackup(t *testing.T) {
	t.Parallel()
	kinds := []string{
		"key", "large-key", "stream's name", "element", "actor", "job's log",
		"open task", "argument", "task's log", "child", "result", "event",
	}
	c, marks := harness.Start(t), map[string]string{}
	for _, kind := range kinds {
		marks[kind] = rand.Text()
	}
	inABackup := func(t require.TestingT) (found []string) {
		backup := filepath.Join(c.Prefix, rand.Text())
		require.Zero(t, c.Yr("backup", backup).Code)
		content, err := os.ReadFile(backup)
		require.NoError(t, err)
		require.NoError(t, os.Remove(backup))
		for _, kind := range kinds {
			if showsPartOf(content, marks[kind]) {
				found = append(found, kind)
			}
		}
		return found
	}
	encoded, err := json.Marshal(marks)
	require.NoError(t, err)
	c.Run(storeMarks, string(encoded))
	c.MustYr("job", "submit", "--id", "report", "--", "echo", marks["job's log"])
	require.Equal(t, kinds, inABackup(t))

	c.Run(deleteMarks, marks["stream's name"])
	c.MustYr("actors", "delete", "Diary/mine")
	c.MustYr("job", "delete", "report")
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		require.Zero(t, c.Yr("tasks", "retain", "default", "--for", "1s").Code) // also starts a collection
		require.Equal(t, []string{"open task"}, inABackup(t))
	}, harness.Patience, time.Second)
}
