//go:build long

package test

import (
	"testing"

	"yr/test/harness"
)

func TestLongWorkGoesOnWhileTemplatesDie(t *testing.T) {
	t.Parallel()
	survive(t, 20, func(c *harness.Cluster) int { return c.Find("yr-template") })
}

func TestLongWorkGoesOnWhileWorkersDie(t *testing.T) {
	t.Parallel()
	survive(t, 20, func(c *harness.Cluster) int { return c.Find("yr-worker") })
}
