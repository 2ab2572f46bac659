package userns

import (
	"os/exec"
	"strings"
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

func TestParseRanges(t *testing.T) {
	want := []user.SubID{{Name: "ada@corp.test", SubID: 2147483648, Count: 65536}}
	require.Equal(t, want, parseRanges("0: ada@corp.test 2147483648 65536\nError fetching ranges\n"))
}

func TestTheAdvisedProfileNamesTheBinary(t *testing.T) {
	echo, _, _ := strings.Cut(profileCommand("/home/o'neil/my env/bin/yr"), " | ")
	profile, err := exec.Command("sh", "-c", echo).Output()
	require.NoError(t, err)
	require.Contains(t, string(profile), ` "/home/o'neil/my env/bin/yr" flags=(unconfined) { userns, }`)
}
