package services_test

import (
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
	"yr/workloads/services"
)

func withKey(key string) option { return func(r *services.Request) { r.Affinity.Key = key } }

func TestNewSessionsAreSpreadOverIdleInstances(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Instances: yr.Bounds{Min: 3}})
		advance(time.Second)
		sessions := map[string]int{}
		for i := range 9 {
			first := f.call("first", withKey(strconv.Itoa(i)))
			require.Equal(t, first.instance, f.call("again", withKey(strconv.Itoa(i))).instance)
			sessions[first.instance]++
		}
		require.Equal(t, []int{3, 3, 3}, slices.Collect(maps.Values(sessions)))
	})
}

func TestAnUnusedKeyExpires(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Instances: yr.Bounds{Min: 2}})
		advance(time.Second)
		first := f.call("", withKey("ada")).instance
		advance(2 * time.Minute)
		require.Equal(t, first, f.call("", withKey("ada")).instance)
		advance(time.Hour + tick)
		require.NotEqual(t, first, f.call("", withKey("ada")).instance)
	})
}

func TestATrickleOfNewSessionsLetsAServiceScaleIn(t *testing.T) {
	onNode(t, func(t *testing.T, f *fixture) {
		f.deploy(yr.Service{Concurrency: 1, IdleTime: 10})
		for i := range 3 {
			f.send("5s", withKey(strconv.Itoa(i)))
		}
		advance(6 * time.Second)
		require.Equal(t, 3, f.view().Instances)
		for i := range 30 {
			f.call("", withKey("late"+strconv.Itoa(i)))
			advance(time.Second)
		}
		require.Equal(t, 1, f.view().Instances)
	})
}
