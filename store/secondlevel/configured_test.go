package secondlevel

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func memoryStore(t *testing.T) durable.Store {
	store := engine.NewMemory()
	require.NoError(t, store.Open(t.Context()))
	t.Cleanup(func() { require.NoError(t, store.Close(context.Background())) })
	return store
}

// tryOpen opens a level that checks its storage every period.
func tryOpen(t *testing.T, o Options, period time.Duration) (*Configured, error) {
	o.Warn = t.Logf
	c, err := New(o)
	require.NoError(t, err)
	c.areaClaim.period = period
	t.Cleanup(func() { require.NoError(t, c.Close(context.Background())) })
	return c, c.Open(t.Context())
}

func mustOpen(t *testing.T, o Options) *Configured {
	c, err := tryOpen(t, o, 10*time.Millisecond)
	require.NoError(t, err)
	return c
}

// onStorage runs a test on a directory and on a bucket. cluster gives the options of a cluster that keeps everything there.
func onStorage(t *testing.T, test func(t *testing.T, cluster func(name, id string) Options)) {
	for kind, place := range map[string]config.SecondLevel{"directory": {Dir: t.TempDir()}, "bucket": {Bucket: bucketOptions(newS3(t))}} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			test(t, func(name, id string) Options {
				place.Cluster = name
				return Options{Config: place, ID: id}
			})
		})
	}
}

func TestTheLevelIsTheOneThatIsConfigured(t *testing.T) {
	store := memoryStore(t)
	for kind, o := range map[string]config.SecondLevel{
		"records": {}, "none": {Off: true}, "directory": {Dir: "/share"}, "bucket": {All: true, Bucket: config.Bucket{Endpoint: "127.0.0.1:1", Name: "b"}},
	} {
		c, err := New(Options{Config: o, Records: store})
		require.NoError(t, err)
		require.Equal(t, kind, c.View().Kind)
	}
	none, err := New(Options{})
	require.NoError(t, err)
	require.Nil(t, none)
}

func TestStorageThatIsNotThereFailsTheStart(t *testing.T) {
	misspelt := bucketOptions(newS3(t))
	misspelt.Name = "bukket"
	for name, place := range map[string]config.SecondLevel{"/no/such/share": {Dir: "/no/such/share"}, "bukket": {Bucket: misspelt}} {
		_, err := tryOpen(t, Options{Config: place, ID: "1"}, time.Hour)
		require.ErrorIs(t, err, yr.ParamInvalid)
		require.ErrorContains(t, err, name)
	}
}

func TestARestartedDaemonShowsAFailingBucketAndRecovers(t *testing.T) {
	server := newS3(t)
	server.refuse = func(*http.Request) int { return http.StatusForbidden }
	c := mustOpen(t, Options{Config: config.SecondLevel{Bucket: bucketOptions(server)}, ID: "1", Resumed: true})
	require.Contains(t, c.View().Error, "bucket bucket")
	_, _, err := get(t, c, key("k"), 0)
	require.ErrorIs(t, err, yr.DiskFailed)
	server.mu.Lock()
	server.refuse = nil
	server.mu.Unlock()
	require.Eventually(t, func() bool { return c.View().Error == "" }, time.Minute, time.Millisecond)
	put(t, c, key("k"), 1, "value")
}

func apart(t *testing.T, a, b Level) {
	large := strings.Repeat("a", RecordsMost+1)
	put(t, a, key("k"), 1, large)
	lacks(t, b, key("k"), 0)
	put(t, b, key("k"), 2, large+"b")
	require.NoError(t, b.Delete(t.Context(), key("k"), 2))
	require.NoError(t, b.Close(t.Context()))
	reads(t, a, key("k"), 0, large)
}

func TestClustersOfDifferentNamesKeepApart(t *testing.T) {
	onStorage(t, func(t *testing.T, cluster func(name, id string) Options) {
		apart(t, mustOpen(t, cluster("a", "1")), mustOpen(t, cluster("b", "2")))
	})
}

func TestClustersWithHeadsInTheirRecordsNeedNoNames(t *testing.T) {
	onStorage(t, func(t *testing.T, cluster func(name, id string) Options) {
		a, b := cluster("", ""), cluster("", "")
		a.Records, b.Records = memoryStore(t), memoryStore(t)
		apart(t, mustOpen(t, a), mustOpen(t, b))
	})
}

func TestANamesakeSucceedsOnlyAClusterThatHasStopped(t *testing.T) {
	onStorage(t, func(t *testing.T, cluster func(name, id string) Options) {
		first := mustOpen(t, cluster("", "1"))
		put(t, first, key("k"), 1, "value")
		_, err := tryOpen(t, cluster("", "2"), checkInterval)
		require.ErrorContains(t, err, "cluster_name")

		first.stop() // the first cluster stalls
		first.running.Wait()
		reads(t, mustOpen(t, cluster("", "2")), key("k"), 0, "value")
		require.ErrorContains(t, first.checkArea(t.Context()), "taken over")
		require.ErrorContains(t, first.Delete(t.Context(), key("k"), 1), "taken over")
	})
}

func TestWhatClustersSharedBeforeThereWereAreasOpensForEach(t *testing.T) {
	onStorage(t, func(t *testing.T, cluster func(name, id string) Options) {
		a, old, value := mustOpen(t, cluster("a", "1")), key("old"), strings.NewReader("value")
		h, err := seal(old, Meta{Version: 1, Size: 5}, value)
		require.NoError(t, err)
		h.owned = false
		require.NoError(t, a.areaClaim.shelf(firstArea).write(t.Context(), old.Slot, old.Name, 1, h.before(value)))
		put(t, a, key("new"), 1, "a's")

		upgraded := cluster("b", "2")
		upgraded.PredatesAreas = true
		b := mustOpen(t, upgraded)
		reads(t, b, old, 0, "value")
		lacks(t, b, key("new"), 0)
		require.NoError(t, b.Delete(t.Context(), old, 1))
		lacks(t, mustOpen(t, upgraded), old, 0)
		reads(t, a, old, 0, "value")
		lacks(t, mustOpen(t, cluster("c", "3")), old, 0)
	})
}
