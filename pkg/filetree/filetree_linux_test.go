package filetree

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// mirror copies the folder "app" of one directory to another.
type mirror struct {
	*testing.T
	from   *os.Root
	target Target
	last   Copy
}

func newMirror(t *testing.T, script string) *mirror {
	open := func() *os.Root {
		root, err := os.OpenRoot(t.TempDir())
		require.NoError(t, err)
		t.Cleanup(func() { _ = root.Close() })
		return root
	}
	m := &mirror{T: t, from: open(), target: Target{Root: open(), Admit: func(int64) error { return nil }}}
	require.NoError(t, m.from.Mkdir("app", 0o750))
	m.run(m.from, "sh", "-ec", script)
	return m
}

func (m *mirror) run(in *os.Root, program string, args ...string) string {
	m.Helper()
	cmd := exec.CommandContext(m.Context(), program, args...)
	cmd.Dir = filepath.Join(in.Name(), "app")
	out, err := cmd.CombinedOutput()
	require.NoError(m, err, "%s", out)
	return strings.TrimSpace(string(out))
}

func (m *mirror) send(w io.Writer, path string) error {
	return Send(m.Context(), w, Source{Root: m.from, Paths: []string{path}, Known: IDs(m.last.Segments), TempDir: m.from.Name()})
}

func (m *mirror) receive(stream io.Reader) {
	var err error
	m.last, err = Receive(stream, m.last.Segments, m.target.Extract)
	require.NoError(m, err)
	require.NoError(m, m.target.Prune(m.last.Segments))
}

// update returns the number of bytes that were sent.
func (m *mirror) update() int {
	var stream bytes.Buffer
	require.NoError(m, m.send(&stream, "app"))
	defer m.receive(&stream)
	return stream.Len()
}

func set(t *testing.T, variable *time.Duration, value time.Duration) {
	old := *variable
	*variable = value
	t.Cleanup(func() { *variable = old })
}

func TestLaterCopiesSendOnlyChangesAndEndUpEqual(t *testing.T) {
	m := newMirror(t, `mkdir many empty was-folder; for i in $(seq 1000); do echo $i >many/$i; done
		echo a >was-folder/x; echo a >was-file; echo a >"$(printf 'latin\351')"; echo a >no-wal; echo a >same-time
		ln -s /absent out; ln -s many/1 in; chmod 751 many/2; chmod 400 many/3; chmod 2570 empty; mkfifo pipe`)
	set(t, &settleTime, time.Hour)
	whole := m.update()
	require.Equal(t, whole, m.update(), "the times of fresh files prove nothing")
	settleTime = 0
	m.update()
	require.Less(t, m.update(), 1000)

	m.run(m.from, "sh", "-ec", `rm -r many/999 was-*; mkdir was-file; echo b >was-file/y; ln -s many was-folder
		touch -r same-time mark; echo b >same-time; touch -r mark same-time`)
	require.Less(t, m.update(), whole)
	require.NoError(t, m.target.Finish())
	const describe = `find . -type l -printf '%p %l\n' -o ! -type p -printf '%p %M %T@\n' -type f -exec cksum {} + | sort`
	require.Equal(t, m.run(m.from, "sh", "-c", describe), m.run(m.target.Root, "sh", "-c", describe))
	require.Empty(t, m.last.Warnings)
}

func TestALargeFileIsNotSentAgainWhenItsNeighborsChange(t *testing.T) {
	m := newMirror(t, fmt.Sprintf("touch a z; truncate -s %d large", segmentBytes))
	set(t, &settleTime, 0)
	require.Greater(t, m.update(), segmentBytes)
	m.run(m.from, "sh", "-ec", "echo new | tee a b y z")
	require.Less(t, m.update(), segmentBytes/100)
}

func TestLinksOutOfTheRootAreNamedAndNotFollowed(t *testing.T) {
	outside := t.TempDir()
	m := newMirror(t, fmt.Sprintf("ln -s %s media; echo private >media/file", outside))
	var stream bytes.Buffer
	require.ErrorContains(t, m.send(io.Discard, "app/media/file"), "escapes")
	require.NoError(t, m.send(&stream, "app/media"))
	require.NotContains(t, stream.String(), "private")
	_, err := Receive(bytes.NewReader(stream.Bytes()[:stream.Len()-5]), nil, m.target.Extract)
	require.ErrorIs(t, err, errCutShort)
	m.receive(&stream)
	require.Contains(t, m.last.Warnings[0], outside)
}

// changing runs a function before each write.
type changing struct {
	bytes.Buffer
	change func()
}

func (c *changing) Write(p []byte) (int, error) {
	c.change()
	return c.Buffer.Write(p)
}

func TestAFileThatChangesIsReadAgainOrNamed(t *testing.T) {
	m := newMirror(t, "truncate -s 1M file")
	stream := &changing{change: func() { m.run(m.from, "sh", "-c", "echo more >>file") }}
	require.NoError(t, m.send(stream, "app"))
	m.receive(stream)
	require.Contains(t, m.last.Warnings[0], `"app/file" changed each time`)

	stream.change = func() { m.run(m.from, "sh", "-c", "grep -q short file || echo short >file") }
	require.NoError(t, m.send(stream, "app"))
	m.receive(stream)
	require.Empty(t, m.last.Warnings)
	require.Equal(t, "short", m.run(m.target.Root, "cat", "file"))
}

func TestAGrowingFileIsExactUnlessItsBeginningChanges(t *testing.T) {
	for script, warnings := range map[string]int{
		"echo more >>file": 0,
		"echo more >>file; stat -c %s file | dd of=file conv=notrunc": 1,
	} {
		m := newMirror(t, "truncate -s 1M file")
		stream := &changing{change: func() { m.run(m.from, "sh", "-c", script) }}
		require.NoError(t, Send(t.Context(), stream, Source{Root: m.from, Paths: []string{"app"}, AcceptAppends: true}))
		m.receive(stream)
		require.Len(t, m.last.Warnings, warnings, script)
	}
}

// bank moves money between accounts on distant pages, and appends a byte to ../commits after each commit.
const bank = `
import random, sqlite3, sys
pragmas, habit = sys.argv[1:]
def connect():
    db = sqlite3.connect("bank.db", timeout=60)
    db.executescript("pragma synchronous=off; pragma wal_autocheckpoint=20; pragma cache_size=5;" + pragmas)
    return db
with connect() as db:
    db.executescript("create table a (money, filler); create index i on a (money); create table log (n)")
    db.executemany("insert into a values (0, randomblob(2000))", [()] * 2000)
commits = open("../commits", "wb", 0)
print(flush=True)
while True:
    with db:
        for amount in 1, 2, 3, -6:
            db.execute("update a set money = money + ? where rowid = ?", (amount, random.randint(1, 2000)))
        db.execute("insert into log values (0)")
    commits.write(b".")
    exec(habit)
`

const audit = `
import sqlite3
one = lambda sql: sqlite3.connect("bank.db").execute(sql).fetchone()[0]
assert (one("pragma integrity_check"), one("select sum(money) from a")) == ("ok", 0)
print(one("select count(*) from log"))
`

func startBank(t *testing.T, pragmas, habit string) *mirror {
	m := newMirror(t, "")
	writer := exec.CommandContext(t.Context(), "python3", "-c", bank, pragmas, habit)
	writer.Dir, writer.Stderr = filepath.Join(m.from.Name(), "app"), os.Stderr
	out, err := writer.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, writer.Start())
	t.Cleanup(func() { require.ErrorContains(t, writer.Wait(), "killed", "the writer must get no error") })
	_, err = bufio.NewReader(out).ReadByte()
	require.NoError(t, err)
	return m
}

func (m *mirror) copyAndAudit() {
	acknowledged, err := m.from.ReadFile("commits")
	require.NoError(m, err)
	m.last = Copy{} // the audit changes the target
	m.update()
	require.Empty(m, m.last.Warnings)
	copied, _ := strconv.Atoi(m.run(m.target.Root, "python3", "-Sc", audit))
	require.GreaterOrEqual(m, copied, len(acknowledged))
}

func TestSQLiteIsCopiedConsistentlyWhileItIsWritten(t *testing.T) {
	for _, row := range []struct{ name, mode, habit string }{
		{"rollback journal", "delete", ""},
		{"persistent journal", "persist", ""},
		{"log", "wal", ""},
		{"log with a connection for each request", "wal", "db.close(); db = connect()"},
		{"log that is truncated", "wal", "db.execute('pragma wal_checkpoint(truncate)').fetchall()"},
	} {
		t.Run(row.name, func(t *testing.T) {
			m := startBank(t, "pragma journal_mode="+row.mode, row.habit)
			for range 6 {
				m.copyAndAudit()
			}
		})
	}
}

func TestALockedDatabaseIsCopiedOnlyWhileItIsIdle(t *testing.T) {
	m := startBank(t, "pragma locking_mode=exclusive", "db.execute('update a set money = 1'); import signal; signal.pause()")
	t.Run("just written", func(t *testing.T) {
		set(t, &settleTime, time.Hour)
		set(t, &lockTimeout, 10*time.Millisecond)
		require.ErrorContains(t, m.send(io.Discard, "app"), `"app/bank.db": a writer has kept`)
	})
	set(t, &settleTime, 100*time.Millisecond)
	m.copyAndAudit()
}
