package binding

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The slot has so many keys that some share a tag.
func TestPrefixFindsExactlyTheKeysThatExist(t *testing.T) {
	table, random, exists := newMachine(t, 64<<20).open(), rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	name := func() string { return fmt.Sprint([]string{"a", "tenant$a:"}[random.IntN(2)], random.IntN(20_000)) }
	for round := range 30 {
		for range []int{40_000, 1, 0, 3000, 30}[round%5] {
			if key := name(); random.IntN(4) > 0 {
				require.NoError(t, table.Put(1, []byte(key), &Record{}))
				exists[key] = true
			} else {
				table.Delete(1, []byte(key))
				delete(exists, key)
			}
		}
		table.Step(1 << 20)
		prefix := name()
		prefix = prefix[:random.IntN(len(prefix)+1)]
		difference := map[string]int{}
		for key := range exists {
			if strings.HasPrefix(key, prefix) {
				difference[key]++
			}
		}
		table.Prefix(1, []byte(prefix), func(key []byte, _ Record) { difference[string(key)]-- })
		for key, missing := range difference {
			if missing != 0 {
				t.Fatalf("round %d, prefix %q: %q is listed %d times too rarely", round, prefix, key, missing)
			}
		}
	}
}

func TestAListingSortsOnlyTheNewKeys(t *testing.T) {
	table := newMachine(t, 64<<20).open()
	write := func(count int) (sorted int) {
		for i := range count {
			require.NoError(t, table.Put(1, fmt.Append(nil, i), &Record{}))
		}
		return table.Prefix(1, []byte("other"), func([]byte, Record) { t.Error("no key has this prefix") })
	}
	require.Greater(t, write(1000), 900)
	require.Zero(t, write(1000))
	require.LessOrEqual(t, write(1003), 3)
}
