package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	core "yr/pkg/yr"
)

func TestOnlyAGuessedLoanNeedsMemoryThatIsReallyFree(t *testing.T) {
	oneGiB := func() (uint64, bool) { return 1 << 30, true }
	require.NoError(t, Loan{Node: "a"}.check(1025, oneGiB))
	require.NoError(t, Loan{Node: "a", IsGuess: true}.check(1024, oneGiB))
	require.ErrorIs(t, Loan{Node: "a", IsGuess: true}.check(1025, oneGiB), core.ResourceNotEnough)
}
