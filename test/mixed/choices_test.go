// This file has what a seed chooses for a whole run.

package mixed

import (
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type shape struct {
	name    string
	masters int  // the first nodes; without any, the nodes are workers of dscli with an outside etcd
	nodes   int  // including the masters
	spare   bool // one more node joins and leaves
}

var shapes = []shape{
	{name: "one-master", masters: 1, nodes: 3, spare: true},
	{name: "three-masters", masters: 3, nodes: 3, spare: true},
	{name: "two-nodes", masters: 1, nodes: 2},
	{name: "outside-etcd", nodes: 3},
}

var languages = []string{"python", "cpp", "java", "go"}

// DESIGN.md says what each option does.
var options = []string{
	"tls", "clock", "second_holder", "token_auth",
	"strict", "persistent", "replicated", "exact", "end_with_handles", "with_options",
}

// editionOption stands for the newest edition, which every new seed has in place of replacedByEdition.
const editionOption = "edition"

var replacedByEdition = []string{"tls", "token_auth", "strict", "persistent", "exact", "end_with_handles", "with_options"}

// failedWithoutEdition are the seeds in failed-seeds.txt that ran with the old defaults, and must keep them.
var failedWithoutEdition = []uint64{173, 1006, 1013, 1016, 1017, 1047}

type choices struct {
	shape
	language string   // of the second tenant
	options  []string // those that are on
}

// choose draws each choice from a generator of its own, so a new option does not change what a failed seed means.
func choose(seed uint64) choices {
	draw := func(name string, among int) int {
		return rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(name))))).IntN(among)
	}
	c := choices{
		shape:    shapes[draw("shape", len(shapes))],
		language: languages[draw("language", len(languages))],
		options:  slices.DeleteFunc(slices.Clone(options), func(name string) bool { return draw(name, 2) == 0 }),
	}
	if !slices.Contains(failedWithoutEdition, seed) {
		c.options = slices.DeleteFunc(c.options, func(name string) bool { return slices.Contains(replacedByEdition, name) })
		c.options = append(c.options, editionOption)
	}
	return c
}

func (c choices) has(option string) bool { return slices.Contains(c.options, option) }

func (c choices) describe() string { return fmt.Sprint(c.name, " ", c.language, " ", c.options) }

func TestSeedsCombineEveryTwoChoices(t *testing.T) {
	free := slices.DeleteFunc(slices.Clone(options), func(name string) bool { return slices.Contains(replacedByEdition, name) })
	sizes := append([]int{len(shapes), len(languages)}, slices.Repeat([]int{2}, len(free))...)
	var runs [][]any
	for i := range uint64(800) {
		c := choose(math.MaxUint64 - i)
		run := []any{c.name, c.language}
		for _, option := range free {
			run = append(run, c.has(option))
		}
		runs = append(runs, run)
	}
	for i := range sizes {
		for j := range i {
			pairs := map[[2]any]bool{}
			for _, run := range runs {
				pairs[[2]any{run[i], run[j]}] = true
			}
			require.Len(t, pairs, sizes[i]*sizes[j], "choices %d and %d", i, j)
		}
	}
}

func TestOnlySeedsThatFailedWithoutAnEditionHaveNone(t *testing.T) {
	for seed := range uint64(2000) {
		require.NotEqual(t, slices.Contains(failedWithoutEdition, seed), choose(seed).has(editionOption), seed)
	}
}
