package functions

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

func at(version string) yr.URN {
	return yr.URN{Tenant: "default", Name: "0@shop@cart", Version: version}
}

// registered has one function, under a clock that stands still.
func registered(t *testing.T) (*Registry, *yr.Function) {
	r := open(t, Options{Node: "a", Records: records(t), Now: func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) }})
	f := &yr.Function{URN: at("latest").String(), Kind: yr.KindService, Runtime: "python3"}
	require.NoError(t, r.Register(t.Context(), f))
	return r, f
}

func publishChanged(t *testing.T, r *Registry, f *yr.Function, version string) error {
	require.NoError(t, r.Update(t.Context(), f, f.Revision))
	_, err := r.Publish(t.Context(), at(version), f.Revision, "")
	return err
}

func TestANameOfAVersionIsGivenOnce(t *testing.T) {
	r, f := registered(t)
	require.NoError(t, publishChanged(t, r, f, ""))
	require.ErrorIs(t, publishChanged(t, r, f, ""), Exists, "in the same second")
	require.Equal(t, "20260102030405001", r.Get(at("v20260102-030405")).Revision)
	require.ErrorIs(t, r.Delete(t.Context(), at("latest")), InUse)
	require.NoError(t, r.Delete(t.Context(), at("v20260102-030405")))
	require.ErrorIs(t, publishChanged(t, r, f, ""), Exists, "after it was deleted")
	require.NoError(t, r.Delete(t.Context(), at("latest")))
	require.Empty(t, r.All())
}

func TestOneOfManyUpdatesOfARevisionWins(t *testing.T) {
	r, f := registered(t)
	var won atomic.Int32
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			if r.Update(t.Context(), new(*f), f.Revision) == nil {
				won.Add(1)
			}
		})
	}
	all.Wait()
	require.EqualValues(t, 1, won.Load())
}

func TestLimitsOfAFunction(t *testing.T) {
	r, f := registered(t)
	upTo := func(limit int, kind Kind, add func(n int) error) {
		for n := range limit {
			require.NoError(t, add(n))
		}
		require.ErrorIs(t, add(limit), kind)
	}
	upTo(MaxVersions, TooManyVersions, func(n int) error { return publishChanged(t, r, f, fmt.Sprint(n)) })
	upTo(MaxAliases, TooManyAliases, func(n int) error {
		return r.SetAlias(t.Context(), at(fmt.Sprint("a", n)), &yr.Alias{Version: "1"}, false)
	})
	upTo(MaxLabels, Invalid, func(n int) error { return r.Reserve(t.Context(), at("1"), fmt.Sprint(n), yr.Bounds{}) })
	require.NoError(t, r.Delete(t.Context(), at("")))
	require.Empty(t, r.All())
	require.Empty(t, r.Warm())
}

func TestARecordWithoutHistoryIsAService(t *testing.T) {
	store := records(t)
	_, err := durable.Put(t.Context(), store, "functions/default/0@shop@cart/latest",
		[]byte(`{"urn":"sn:cn:yrk:default:function:0@shop@cart:latest","kind":"faas","runtime":"python3.11","handler":"app.f","cpu":0,"memory":0,"from":"a"}`))
	require.NoError(t, err)
	r := open(t, Options{Node: "a", Records: store})
	require.Equal(t, 900, r.Get(at("latest")).Service.Timeout)
	f, err := r.Publish(t.Context(), at("v1"), "", "")
	require.NoError(t, err)
	require.Equal(t, "app.f", f.Handler)
}

func TestWeightsAreMetInEveryHundredRequests(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a := rapid.IntRange(0, 100).Draw(t, "a")
		b := rapid.IntRange(0, 100-a).Draw(t, "b")
		weights := []yr.Weight{{Version: "a", Percent: a}, {Version: "b", Percent: b}, {Version: "c", Percent: 100 - a - b}}
		credits, got := make([]int, 3), map[string]int{}
		for n := 1; n <= 100; n++ {
			got[nextWeighted(weights, credits)]++
			require.InDelta(t, float64(n*a)/100, got["a"], 1)
		}
		require.Equal(t, []int{a, b}, []int{got["a"], got["b"]})
	})
}

func TestRules(t *testing.T) {
	parameters := map[string]string{"age": "9", "zone": "eu:west"}
	for rule, want := range map[string]bool{
		"zone:=:eu:west": true, "zone:!=:us": true, "city:!=:x": false, "zone:in:us, eu:west": true, "zone:in:eu": false,
		"age:<:10": true, "age:>:9": false, "age:>=:9": true, "age:<=:8": false, "zone:<:1": false,
	} {
		require.Equal(t, want, matchesRules(&yr.Alias{Rules: []string{rule, "age:=:9"}}, parameters), rule)
		require.Equal(t, want, matchesRules(&yr.Alias{Rules: []string{rule, "age:=:0"}, AnyRule: true}, parameters), rule)
	}
	require.ErrorIs(t, checkAlias("a", &yr.Alias{Version: "1", Gray: "2", Rules: []string{"age:~:9"}}), Invalid)
}

func TestTheDraftKeepsOneEarlierRelease(t *testing.T) {
	r, f := registered(t)
	for _, f.Package = range []string{"ds://one", "ds://two", "ds://three", "ds://three"} {
		require.NoError(t, r.Update(t.Context(), f, f.Revision))
	}
	release, draft, err := r.Previous(t.Context(), at("latest"))
	require.NoError(t, err)
	require.Nil(t, release.Previous)
	require.Equal(t, []string{"ds://three", "ds://two"}, r.Packages())
	require.NoError(t, r.Update(t.Context(), release, draft.Revision))
	require.Equal(t, []string{"ds://two", "ds://three"}, r.Packages())
	require.Nil(t, r.List()[0].Previous, "its environment may have secrets that were taken back")
}
