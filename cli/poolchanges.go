//go:build linux && !client

package cli

// Changes pools in a running cluster, and deals with their machines when a master stops.

import (
	"context"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/pkg/retry"
	"yr/pkg/session"
	"yr/pkg/yr"
)

const (
	// endMachinesTimeout is how long `yr stop --end-machines` waits for the providers.
	endMachinesTimeout = 3 * time.Minute
	// listMachinesTimeout keeps a cluster without a leader from delaying `yr stop`.
	listMachinesTimeout = time.Second
)

func machinesOf(status yr.PoolStatus) (names []string) {
	for _, p := range status.Pools {
		for _, m := range p.Machines {
			if slices.Contains(yr.MachineStates, m.State) {
				names = append(names, string(m.Name)+" ("+m.State+")")
			}
		}
	}
	return names
}

// WarnOfMachines names the machines of pools, if the session's node is a master.
func WarnOfMachines(ctx context.Context, f *session.File, out *Output) {
	if plan, err := session.ReadPlan(f.Dir.Plan()); err != nil || !plan.Master || !f.Alive() {
		return
	}
	c := client.Unix(f.APISocket)
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, listMachinesTimeout)
	defer cancel()
	status, _ := c.Pools(ctx) // the stop goes on without it
	if names := machinesOf(status); len(names) > 0 {
		out.Warnf("these machines of pools are left running: %s. Their nodes end after %v without a leader; "+
			"`yr stop --end-machines` on a running master ends the machines", strings.Join(names, ", "), abandonedAfter)
	}
}

// EndMachines has all machines of pools stopped, and waits until they are gone.
func EndMachines(ctx context.Context, f *session.File, out *Output) error {
	c := client.Unix(f.APISocket)
	defer c.Close()
	if err := c.ChangePool(ctx, yr.PoolChange{Action: yr.PoolShutdown}); err != nil {
		return err
	}
	for deadline, told := time.Now().Add(endMachinesTimeout), false; ; told = true {
		status, err := c.Pools(ctx)
		names := strings.Join(machinesOf(status), ", ")
		if err != nil || names == "" {
			return err
		}
		if !told {
			out.Printf("ending %s\n", names)
		}
		if time.Now().After(deadline) || !retry.Sleep(ctx, 200*time.Millisecond) {
			return yr.E("end the machines", yr.DeadlineExceeded, "%s still exist, so this node keeps running; see `yr pools`", names)
		}
	}
}
