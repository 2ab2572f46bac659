// Package seeds chooses the seeds of the fault tests, and keeps those that have failed.
//
// By default a test runs its fixed seeds, and those that test/failed-seeds.txt has for it. YR_SEED names another seed,
// or is "new" for one that has never run. YR_SEEDS is the number of consecutive seeds that then run.
package seeds

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	file = "test/failed-seeds.txt" // each line has a test's name, a seed and an optional remark
	// New seeds are drawn from so many that no record of those that have passed is needed.
	newSeeds = 1 << 48
)

// Run runs a subtest for each seed, and adds the seeds that fail to the file. The fixed seeds go from 1 to fixed.
// With -short, only the first of them runs.
func Run(t *testing.T, fixed int, test func(t *testing.T, seed uint64)) {
	name, path := t.Name(), filepath.Join(root(t), file)
	failed, err := read(path, name)
	require.NoError(t, err)
	usual := slices.Concat(consecutive(1, fixed), failed)
	if testing.Short() {
		usual = usual[:1]
	}
	chosen, err := choose(os.Getenv("YR_SEED"), os.Getenv("YR_SEEDS"), usual)
	require.NoError(t, err)
	for _, seed := range chosen {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			returned := false // a panic has not marked the test as failed when its cleanup runs
			t.Cleanup(func() {
				if passed := (returned || t.Skipped()) && !t.Failed(); passed {
					return
				}
				t.Logf("to repeat it, run %s with YR_SEED=%d", name, seed)
				if !slices.Contains(failed, seed) && !slices.Contains(usual, seed) {
					require.NoError(t, add(path, name, seed))
					t.Logf("the seed is now in %s; commit that with the fix", file)
				}
			})
			test(t, seed)
			returned = true
		})
	}
}

// One returns the seed that YR_SEED names, or else 1, for a test that keeps what has failed in another form.
func One(t *testing.T) uint64 {
	chosen, err := choose(os.Getenv("YR_SEED"), "", []uint64{1})
	require.NoError(t, err)
	return chosen[0]
}

func choose(first, count string, usual []uint64) ([]uint64, error) {
	n, err := strconv.Atoi(cmp.Or(count, "1"))
	switch {
	case err != nil || n < 1:
		return nil, fmt.Errorf("YR_SEEDS is %q; give a positive number", count)
	case first == "":
		return slices.Compact(slices.Sorted(slices.Values(usual))), nil
	case first == "new":
		return consecutive(rand.Uint64N(newSeeds), n), nil //nolint:gosec // no secret
	}
	seed, err := strconv.ParseUint(first, 10, 64)
	if err != nil {
		return nil, fmt.Errorf(`YR_SEED is %q; give a number or "new"`, first)
	}
	return consecutive(seed, n), nil
}

func consecutive(first uint64, count int) (seeds []uint64) {
	for seed := first; len(seeds) < count; seed++ {
		seeds = append(seeds, seed)
	}
	return seeds
}

// root returns the folder of go.mod. A test runs in the folder of its package.
func root(t *testing.T) string {
	dir, err := os.Getwd()
	require.NoError(t, err)
	for ; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		require.NotEqual(t, "/", dir, "run this test inside the repository")
	}
}

func read(path, test string) (seeds []uint64, err error) {
	text, err := os.ReadFile(path)
	for line := range strings.Lines(string(text)) {
		if rest, isOfTest := strings.CutPrefix(line, test+" "); isOfTest {
			var seed uint64
			if _, err := fmt.Sscan(rest, &seed); err != nil {
				return nil, fmt.Errorf("%s has no seed in the line %q: %w", path, line, err)
			}
			seeds = append(seeds, seed)
		}
	}
	return seeds, err
}

// add appends with one write, because tests run side by side.
func add(path, test string, seed uint64) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintln(f, test, seed)
	return err
}
