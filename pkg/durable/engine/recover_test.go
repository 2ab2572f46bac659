package engine

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/disk"
	"yr/pkg/durable"
	"yr/pkg/yr"
)

func backupOf(t *testing.T, g *Group) []byte {
	var backup bytes.Buffer
	var announced int64
	require.NoError(t, g.Backup(t.Context(), func(size int64) (io.Writer, error) { announced = size; return &backup, nil }))
	require.EqualValues(t, backup.Len(), announced)
	return backup.Bytes()
}

func TestABackupBeginsAGroupThatGrows(t *testing.T) {
	t.Parallel()
	ctx, clock := t.Context(), &skewedClock{}
	original := openLone(t, Options{Clock: clock})
	big := bytes.Repeat([]byte("big"), durable.MaxInline)
	apply(t, original, durable.Txn{Do: []durable.Write{put("a", "1"), {Key: "big", Value: big}}})
	clock.by.Add(int64(time.Hour))
	apply(t, original, durable.Txn{Do: []durable.Write{{Key: "brief", TTL: 500 * time.Millisecond}}})
	backup := backupOf(t, original)

	require.NoError(t, Verify(bytes.NewReader(backup), 0))
	require.ErrorIs(t, Verify(bytes.NewReader(backup), 7), durable.ErrFormat, "of another group")
	damaged := bytes.Clone(backup)
	damaged[len(damaged)-10] ^= 1
	require.ErrorIs(t, Verify(bytes.NewReader(damaged), 0), durable.ErrCorrupt)

	c := openCluster(t, 1, nil)
	first := c.voters[0]
	first.kill()
	require.NoError(t, os.RemoveAll(first.options.Dir))
	require.NoError(t, Unpack(bytes.NewReader(backup), 0, first.options.Dir))
	must(Recover(first.options))
	require.NoError(t, first.open(nil))
	second := c.add("n2", false)
	require.NoError(t, c.leader().AddVoter(ctx, "n2", second.address))
	require.NoError(t, second.Check(ctx), "a new voter has the large values too")
	c.eventually("time goes on from that of the backup", func() bool {
		_, found, err := second.find("brief")
		return err == nil && !found
	})
	r, _, err := second.find("a")
	require.NoError(t, err)
	require.Equal(t, "1", string(r.value))
}

func TestABackupHasNoDamagedLargeValue(t *testing.T) {
	t.Parallel()
	g, big := openLone(t, Options{}), make([]byte, durable.MaxInline+1)
	apply(t, g, durable.Txn{Do: []durable.Write{{Key: "big", Value: big}}})
	require.NoError(t, os.WriteFile(g.blobs.path(sha256.Sum256(big)), []byte("other"), 0o600))
	require.ErrorIs(t, g.Backup(t.Context(), func(int64) (io.Writer, error) { return io.Discard, nil }), durable.ErrCorrupt)
}

func TestRecoverFromOneOfThree(t *testing.T) {
	t.Parallel()
	c, ctx := openCluster(t, 3, nil), t.Context()
	survivor, big := c.leader(), make([]byte, durable.MaxInline+1)
	apply(t, survivor, durable.Txn{Do: []durable.Write{put("a", "1"), {Key: "elsewhere", Value: big}}})
	for _, v := range c.voters {
		v.kill()
	}
	require.NoError(t, os.RemoveAll(survivor.blobs.path(sha256.Sum256(big))))

	o := Options{Dir: survivor.options.Dir, Node: "renamed"}
	r := must(Recover(o))
	require.Len(t, r.Members, 3)
	require.Equal(t, []string{"elsewhere"}, r.Dropped)
	require.False(t, r.LastEntry.IsZero())

	g := openLone(t, o)
	require.Equal(t, []Member{{Node: "renamed", Address: "renamed", Voter: true, Leader: true}}, must(g.Members()))
	apply(t, g, durable.Txn{Do: []durable.Write{put("b", "2")}})
	require.Len(t, must(g.Range(ctx, "", "", 0)).Records, 2)
	require.NoError(t, g.Check(ctx))
	_, err := Recover(o)
	require.Equal(t, yr.AlreadyRunning, yr.CodeOf(err))
}

func TestRecoverRefusesTablesWhoseLogIsGone(t *testing.T) {
	t.Parallel()
	o := Options{Dir: t.TempDir(), Node: "n1"}
	require.NoError(t, Unpack(bytes.NewReader(backupOf(t, openLone(t, Options{}))), 0, o.Dir))
	must(Recover(o))
	must(Recover(o))
	require.NoError(t, os.RemoveAll(filepath.Join(o.Dir, "log")))
	_, err := Recover(o)
	require.ErrorIs(t, err, disk.ErrDamaged)
}

func TestABackupHasNoDamagedTable(t *testing.T) {
	t.Parallel()
	g, value := openLone(t, Options{}), make([]byte, 1<<10)
	_, _ = rand.Read(value)
	apply(t, g, durable.Txn{Do: []durable.Write{{Key: "a", Value: value}}})
	require.NoError(t, g.fsm.flush())
	for _, path := range must(filepath.Glob(filepath.Join(g.fsm.tables(), "*.sst"))) {
		contents := must(os.ReadFile(path))
		require.NoError(t, os.WriteFile(path, bytes.ReplaceAll(contents, value[500:520], make([]byte, 20)), 0o600))
	}
	err := g.Backup(t.Context(), func(int64) (io.Writer, error) { return io.Discard, nil })
	require.ErrorIs(t, err, disk.ErrDamaged)
	require.ErrorContains(t, err, g.fsm.tables())
	require.Error(t, g.Err(), "the voter stops, so that it is repaired")
}

func TestABackupOfSeveralTableFilesIsWhole(t *testing.T) {
	t.Parallel()
	g, value, count := openLone(t, Options{}), make([]byte, durable.MaxInline), exportBytes/durable.MaxInline+5
	_, _ = rand.Read(value)
	for i := range count {
		apply(t, g, durable.Txn{Do: []durable.Write{{Key: strconv.Itoa(i), Value: value}}})
	}
	o := Options{Dir: t.TempDir(), Node: "n1"}
	require.NoError(t, Unpack(bytes.NewReader(backupOf(t, g)), 0, o.Dir))
	must(Recover(o))
	restored := openLone(t, o)
	require.NoError(t, restored.Check(t.Context()))
	for i := range count {
		r, _, err := restored.Get(t.Context(), strconv.Itoa(i))
		require.NoError(t, err)
		require.True(t, bytes.Equal(value, r.Value), i)
	}
}
