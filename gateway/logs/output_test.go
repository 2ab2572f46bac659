package logs_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/gateway/logs"
	"yr/pkg/session"
)

// printed gathers the text of sweeps by worker and stream.
type printed map[string]string

func (p printed) add(t *testing.T, pieces []logs.Piece, text []byte) {
	t.Helper()
	for _, piece := range pieces {
		p[piece.Worker+"."+string(piece.Stream)] += string(text[:piece.Size])
		text = text[piece.Size:]
	}
	require.Empty(t, text, "the pieces say where all of the text belongs")
}

func TestSweepsFindWhatAJobPrints(t *testing.T) {
	dir := t.TempDir()
	alive := map[string]bool{"w1": true}
	r := logs.Reader{Dir: dir, Alive: func(w string) bool { return alive[w] }}
	var at logs.Cursor
	sweep := func() printed {
		got := printed{}
		pieces, text, err := r.Sweep("job", &at)
		require.NoError(t, err)
		got.add(t, pieces, text)
		return got
	}
	require.Empty(t, sweep(), "the job has no worker yet")

	require.NoError(t, session.AddToRoll(dir, "job", session.RollEntry{Worker: "w1", PID: 7, Class: "C"}))
	require.NoError(t, session.AddToRoll(dir, "another", session.RollEntry{Worker: "w9"}))
	write(t, dir, "runtime-w9.out", "not ours\n")
	write(t, dir, "runtime-w1.out", "one\ntwo\nthr")
	write(t, dir, "runtime-w1.err", "oops\n")
	require.Equal(t, printed{"w1.out": "one\ntwo\n", "w1.err": "oops\n"}, sweep(), "whole lines")
	require.Empty(t, sweep())

	write(t, dir, "runtime-w2.out", "short life")
	require.NoError(t, session.AddToRoll(dir, "job", session.RollEntry{Worker: "w2"}))
	write(t, dir, "runtime-w1.out", "ee\n")
	require.Equal(t, printed{"w1.out": "three\n", "w2.out": "short life"}, sweep(), "what has ended is read to its end")
	require.Len(t, at.Open, 1)

	alive["w1"] = false
	write(t, dir, "runtime-w1.err", "last words")
	require.Equal(t, printed{"w1.err": "last words"}, sweep())
	require.Empty(t, at.Open)
}

func TestAWorkerThatWaitedIsReadOnce(t *testing.T) {
	dir := t.TempDir()
	r := logs.Reader{Dir: dir, Alive: func(string) bool { return true }}
	var at logs.Cursor
	for _, step := range []struct {
		pid  int
		line string
	}{{0, "runtime_env: pip install\n"}, {7, "hello\n"}} {
		require.NoError(t, session.AddToRoll(dir, "job", session.RollEntry{Worker: "w1", PID: step.pid}))
		write(t, dir, "runtime-w1.out", step.line)
		pieces, text, err := r.Sweep("job", &at)
		require.NoError(t, err)
		require.Equal(t, step.line, string(text))
		require.Equal(t, step.pid, pieces[0].PID)
	}
	require.Len(t, at.Open, 1)
}

func TestALoudWorkerHidesNobody(t *testing.T) {
	dir := t.TempDir()
	r := logs.Reader{Dir: dir}
	for _, w := range []string{"loud", "quiet"} {
		require.NoError(t, session.AddToRoll(dir, "job", session.RollEntry{Worker: w}))
	}
	write(t, dir, "runtime-loud.out", strings.Repeat(strings.Repeat("x", 99)+"\n", 50_000))
	write(t, dir, "runtime-quiet.out", "hear me\n")
	var at logs.Cursor
	got := printed{}
	for range 2 {
		pieces, text, err := r.Sweep("job", &at)
		require.NoError(t, err)
		require.Less(t, len(text), 1<<20)
		got.add(t, pieces, text)
	}
	require.Equal(t, "hear me\n", got["quiet.out"])
}

// Whoever goes on from the last cursor, at any time, misses nothing and reads nothing twice.
func TestCursorsGoOnExactly(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	dir := t.TempDir()
	alive := map[string]bool{}
	r := logs.Reader{Dir: dir, Alive: func(w string) bool { return alive[w] }}
	want, got := printed{}, printed{}
	var at logs.Cursor
	sweep := func() int {
		pieces, text, err := r.Sweep("job", &at)
		require.NoError(t, err)
		got.add(t, pieces, text)
		said, err := json.Marshal(at)
		require.NoError(t, err)
		at = logs.Cursor{}
		require.NoError(t, json.Unmarshal(said, &at))
		return len(pieces)
	}
	for n := range 400 {
		worker := fmt.Sprint("w", random.IntN(1+n/20))
		if _, known := alive[worker]; !known {
			alive[worker] = true
			require.NoError(t, session.AddToRoll(dir, "job", session.RollEntry{Worker: worker}))
		}
		if alive[worker] {
			stream := []string{"out", "err"}[random.IntN(2)]
			text := strings.Repeat(fmt.Sprint(n, " "), random.IntN(20_000)) + []string{"", "\n"}[random.IntN(2)]
			if text != "" {
				write(t, dir, "runtime-"+worker+"."+stream, text)
				want[worker+"."+stream] += text
			}
			alive[worker] = random.IntN(10) > 0
		}
		if random.IntN(3) == 0 {
			sweep()
		}
	}
	for w := range alive {
		alive[w] = false
	}
	for sweep() > 0 {
	}
	require.Equal(t, want, got)
	require.Empty(t, at.Open)
}

// Cursors come from outside: any that can be decoded does no harm.
func FuzzCursor(f *testing.F) {
	dir := f.TempDir()
	if err := session.AddToRoll(dir, "job", session.RollEntry{Worker: "w"}); err != nil {
		f.Fatal(err)
	}
	for _, s := range []string{`{}`, `{"roll":-1,"open":[null,{"worker":"../x"},{"worker":"w","out":-5,"err":9e9}]}`, `{"roll":3}`} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, said []byte) {
		var at logs.Cursor
		if json.Unmarshal(said, &at) != nil {
			return
		}
		_, text, err := logs.Reader{Dir: dir}.Sweep("job", &at)
		require.NoError(t, err)
		require.Empty(t, text)
	})
}
