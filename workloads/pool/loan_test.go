package pool

import (
	"testing"

	"github.com/stretchr/testify/require"

	core "yr/pkg/yr"
)

func TestOnlyAGuessedLoanNeedsMemoryThatIsReallyFree(t *testing.T) {
	const petabyteMB = 1 << 30
	require.NoError(t, Loan{Node: "a"}.check(petabyteMB))
	require.NoError(t, Loan{Node: "a", IsGuess: true}.check(1))
	require.ErrorIs(t, Loan{Node: "a", IsGuess: true}.check(petabyteMB), core.ResourceNotEnough)
}
