//go:build long

package several

import (
	"net/http"
	"testing"

	"yr/test/harness"
)

func TestLongThreeMastersRestartAndThenLoseTheirMajority(t *testing.T) {
	t.Parallel()
	c := harness.StartComputer(t, 3, 0)
	restartsLoseNoKey(t, c)
	survivor := c.Nodes[0]
	readiness(t, survivor, http.StatusOK)
	c.Nodes[1].PowerOff()
	c.Nodes[2].PowerOff()
	reportsProblem(t, survivor, "a majority of the masters")
	c.Again(c.Nodes[1])
	readiness(t, survivor, http.StatusOK)
}
