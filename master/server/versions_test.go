package server_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/master/client"
	"yr/pkg/yr"
)

func runs(version string) func(*client.Options) {
	return func(o *client.Options) { o.Machine.Version = version }
}

func TestANodeTwoVersionsFromAnyMemberIsRefused(t *testing.T) {
	for member, joining := range map[string]string{"0.4.0": "0.6.0", "0.6.0": "0.4.0"} {
		inWorld(t, 1, func(t *testing.T, w *world) {
			a := w.join("a", runs(member))
			err := w.node("b", runs(joining)).Open(t.Context())
			require.ErrorIs(t, err, yr.VersionMismatch)
			require.ErrorContains(t, err, "node a runs yr "+member+" and node b runs "+joining)

			require.NoError(t, a.Close(t.Context()))
			w.join("a", runs(joining)) // its own earlier version does not count
			w.join("b", runs(joining))
		})
	}
}

func TestAFeatureWaitsForTheOldestMember(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		old := w.join("old", runs("0.4.0"), func(o *client.Options) { o.Machine.Timeouts.Dead = time.Hour })
		a := w.join("a")
		require.NoError(t, a.Require("a feature", "0.4"))
		require.ErrorContains(t, a.Require("a feature", "0.5"), "node old runs 0.4.0")

		require.NoError(t, old.Close(t.Context()))
		pass(time.Minute)
		require.ErrorIs(t, a.Require("a feature", "0.5"), yr.VersionMismatch, "an unreachable node may return")

		renamed := w.join("renamed", func(o *client.Options) { o.Machine.Identity = "of old" })
		require.NoError(t, renamed.Require("a feature", "0.5"))
		pass(2 * time.Second)
		w.kill(w.names[0])
		pass(time.Minute)
		require.NoError(t, a.Require("a feature", "0.5"), "without a leader")
		require.ErrorIs(t, a.Require("a feature", "0.6"), yr.VersionMismatch)
	})
}

func TestAnOldNodeCannotJoinAClusterWithReplicatedKeys(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		_, err := w.join("a").ChangeKeyGroups(t.Context(), yr.KeyGroupChange{Names: []string{"lock:"}})
		require.NoError(t, err)
		require.ErrorContains(t, w.node("old", runs("0.4.0")).Open(t.Context()), "the cluster has REPLICATED keys")
	})
}
