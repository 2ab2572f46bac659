//go:build long

package several

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/fault"
)

// TestLongBackupAndRestore carries what the cluster knows over to another machine.
func TestLongBackupAndRestore(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	a, b, successor := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.StartMasters(1)
	b.Join()
	c.WholeFor(a, b)
	a.MustYr("cordon", "b")
	c.State(b, "cordoned")
	backup := filepath.Join(t.TempDir(), "backup")
	b.MustYr("backup", backup) // from any node
	a.PowerOff()
	b.PowerOff()

	successor.MustYr("restore", backup)
	successor.StartMaster()
	b.JoinVia(successor)
	harness.Eventually(t, "b, cordoned as it was", func() (bool, string) { return cordoned(successor, b), "" })
	successor.MustYr("uncordon", "b")
	run(successor, `
yr.init()
where = where.options(on("b"))
assert yr.get(where.invoke()) == "b"
`)
}

// TestLongCertificatesRotate runs nodes with mutual TLS and replaces their certificates, and the authority, under a program.
func TestLongCertificatesRotate(t *testing.T) {
	t.Parallel()
	c := harness.NewComputer(t, 3)
	a, b, plain := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	dir := filepath.Join(t.TempDir(), "certs")
	cert := func(args ...string) {
		a.Command(append([]string{a.Binary, "cert", "--dir", dir}, args...)...).MustEnd()
	}
	cert("init")
	tls := func(n *harness.Node) []string {
		cert("issue", "--host", n.Host.Address, n.Name)
		return []string{"-s", "values.fs.tls.enable=true", "-s", fmt.Sprintf("values.fs.tls.base_path=%q", filepath.Join(dir, n.Name))}
	}
	a.StartMaster(tls(a)...)
	b.Join(tls(b)...)
	c.WholeFor(a, b)
	refused := plain.TryJoin()
	require.Equal(t, 1, refused.Code, "a node without TLS: %s", refused)

	l := startLoad(t, a, "b", "call", "create", "instance", "object")
	steps := [][]string{{"renew"}, {"rotate", "begin"}, {"rotate", "switch"}, {"rotate", "finish"}}
	faults, err := fault.Schedule{
		Seed: fault.Seed(), Count: len(steps), Lasts: [2]time.Duration{time.Second, time.Second},
		Menu: []fault.Fault{{Name: "other certificates", Begin: func() error {
			cert(steps[0]...)
			steps = steps[1:]
			return nil
		}}},
		Settled: func() error { return errors.Join(c.Ready(a, b), c.Check()) },
	}.Run(t.Context())
	require.NoError(t, err)
	counted := l.tally(faults)
	require.NoError(t, counted.Err())
	require.Zero(t, counted.Outcomes["failed"], counted.Failures())
	was := b.Child()
	b.Kill() // what is made anew is made with the new certificates
	b.Restarted(was)
	c.WholeFor(a, b)
}
