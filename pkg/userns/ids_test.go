package userns

import (
	"testing"

	"github.com/moby/sys/user"
	"github.com/stretchr/testify/require"
)

func TestChooseMapping(t *testing.T) {
	users := []user.SubID{{Name: "ada", SubID: 5, Count: 1}, {Name: "ada", SubID: 100_000, Count: 70_000}}
	groups := []user.SubID{{Name: "1000", SubID: 200_000, Count: 65_536}}
	got, err := chooseMapping("ada", 1000, users, groups)
	require.NoError(t, err)
	require.Equal(t, mapping{firstUser: 100_000, firstGroup: 200_000, count: 65_535}, got)

	_, err = chooseMapping("ada", 1001, users, groups)
	require.ErrorContains(t, err, "usermod --add-subuids 265536-331071 --add-subgids 265536-331071 ada")
}
