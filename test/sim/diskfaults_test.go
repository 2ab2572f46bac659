package sim

// What a master's stalled or busy disk may cost the rest of the cluster.

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

func (l *load) stateOf(n *node) string {
	var nodes struct{ Items []yr.NodeView }
	check(l.outside.request(context.Background(), n, http.MethodGet, "/yr/v1/nodes", nil, &nodes))
	return nodes.Items[slices.IndexFunc(nodes.Items, func(v yr.NodeView) bool { return v.ID == n.name })].State.String()
}

func TestTheLeadersStalledDiskCostsOneMaster(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		l := startLoad(startCluster(t, 1, 3, 2), time.Second)
		l.awaitHealthy()
		leader, err := l.leader()
		check(err)
		repair, began := stallDisk(l, leader, nil), time.Now()
		for _, n := range l.all() {
			check(setKey(t.Context(), n, "stock", 8, yr.WriteThrough))
		}
		l.printf("writes continue after %v", time.Since(began))
		if time.Since(began) > 15*time.Second {
			l.violationf("that is more than 15 s")
		}
		l.quickWork.Store(true)
		time.Sleep(operationTimeout)
		l.calmLimit = time.Second // from here on no operation may notice the stall
		l.calm.Store(true)
		time.Sleep(10 * time.Second)
		if state := l.stateOf(leader); state != "stalled" {
			l.violationf("the master with the stalled disk is %s", state)
		}
		l.calm.Store(false)
		repair()
		l.awaitHealthy()
		l.printf("%s", l.finish())
	})
}

func TestAStallOfAllMastersOnlyDelaysDurableWrites(t *testing.T) {
	for _, masters := range []int{1, 3} {
		t.Run(fmt.Sprint("masters=", masters), func(t *testing.T) {
			scenario(t, masters, 1, func(t *testing.T, l *load) {
				agent := l.others(l.masters()...)[0]
				check(setKey(t.Context(), agent, "stock", 8, yr.WriteThrough))
				for _, n := range l.masters() {
					time.AfterFunc(20*time.Second, stallDisk(l, n, nil))
				}
				time.Sleep(15 * time.Second)
				if !agent.current().run.Membership().Joined() {
					l.violationf("the agent has lost its leader")
				}
				var health []byte
				err := l.outside.request(t.Context(), l.founder, http.MethodGet, "/yr/v1/health", nil, &health)
				if !strings.Contains(string(health), "is stalled") {
					l.violationf("the master's health does not show the stall: %s, %v", health, err)
				}
				check(setKey(t.Context(), agent, "stock", 9, yr.WriteThrough))
				l.awaitHealthy()
			})
		})
	}
}

func TestAWriteDoesNotQueueBehindABulkDeletion(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		names := make([]string, 3000)
		check(l.founder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			var running sync.WaitGroup
			for i := range names {
				names[i] = fmt.Sprint("bulk-", i)
				running.Go(func() { check(c.Data().Set(ctx, names[i], []byte("x"), datasystem.Mode(yr.WriteThrough))) })
			}
			running.Wait()
			began := time.Now()
			running.Go(func() { check(c.Data().Delete(ctx, names...)) })
			time.Sleep(time.Millisecond)
			err := c.Data().Set(ctx, "other", []byte("x"), datasystem.Mode(yr.WriteThrough))
			write := time.Since(began)
			running.Wait()
			if deletion := time.Since(began); write > deletion/2 {
				l.violationf("a write took %v of the deletion's %v", write, deletion)
			}
			return err
		}))
	})
}
