package cli

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"yr/pkg/yr"
)

func TestAPoolNodeGivesUpOnlyAfterOneLongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(abandonedAfter - time.Minute)
		err := awaitAbandonment(t.Context(), func(context.Context) (yr.Health, error) {
			if time.Now().Equal(back) {
				return yr.Health{}, nil
			}
			return yr.Health{Reason: "no master leads"}, nil
		})
		assert.ErrorIs(t, err, errAbandoned)
		assert.Equal(t, abandonedAfter, time.Since(back))
	})
}
