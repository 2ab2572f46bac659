package sim

// A node's tag goes to another data directory while IDs with that tag, and the node itself, are still there.

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"yr/master"
	"yr/pkg/cluster"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

// awaitRelease advances the cluster time until a tag is free.
func (s *simulation) awaitRelease(tag yr.Tag) {
	for range 4 {
		clock := s.founder.current().run.Membership().Clock()
		clock.CatchUp(clock.Now().Add(cluster.ReleaseAfter).UnixMicro(), time.Now())
		time.Sleep(61 * time.Second)
		if _, taken, _ := s.registry.Get(s.t.Context(), "/yr/!/tags/"+tag.String()); !taken {
			return
		}
	}
	s.violationf("tag %s was not released", tag)
}

// addNodeWithTag stands in for the chance that gives a new node a certain free tag.
func (s *simulation) addNodeWithTag(tag yr.Tag) *node {
	n := s.addNode(false)
	s.awaitHealthy()
	registry := cluster.New(cluster.Options{KV: s.registry, Standby: true})
	check(registry.Open(s.t.Context()))
	record, _, err := registry.Nodes().Get(s.t.Context(), n.name)
	check(err)
	n.stop()
	_, err = s.registry.Commit(s.t.Context(), nil, []cluster.Write{
		{Key: "/yr/!/identities/" + record.Identity, Value: fmt.Appendf(nil, `{"v":1,"tag":%q}`, tag)},
		{Key: "/yr/!/tags/" + tag.String(), Value: fmt.Appendf(nil, `{"v":1,"identity":%q}`, record.Identity)},
	})
	check(err)
	n.restart()
	s.awaitHealthy()
	if got := n.current().run.Membership().Tag(); got != tag {
		s.violationf("the new node has tag %s instead of %s", got, tag)
	}
	return n
}

func TestAReusedTagInheritsNothing(t *testing.T) {
	scenario(t, 1, 1, func(t *testing.T, l *load) {
		former := l.all()[1]
		formerRun := former.current().run
		tag := formerRun.Membership().Tag()
		create := func(n *node, options sdk.InvokeOptions, number int) (id string) {
			check(n.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
				instance, err := c.Class("recoverable", "Visitor").With(options).Create(ctx, number)
				check(err)
				id = instance.ID()
				return instance.Call(ctx, "visit", 0).Wait(ctx)
			}))
			return id
		}
		numberOf := func(id string, from *node) (int, error) {
			var v visit
			err := from.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
				instance, err := c.InstanceWithID(sdk.Python, id)
				check(err)
				v, err = sdk.Get[visit](ctx, instance.Call(ctx, "visit", 0))
				return err
			})
			return v.Instance, err
		}
		survivor := create(former, sdk.InvokeOptions{Name: "survivor", Detached: true, RecoverRetryTimes: 5}, 1)
		lost := create(former, sdk.InvokeOptions{Name: "lost"}, 2)
		time.Sleep(time.Second)

		resume := pause(l, former, nil)
		l.giveUp(former)
		l.forget(former)
		l.awaitRelease(tag)
		next := l.addNodeWithTag(tag)
		namesake := create(next, sdk.InvokeOptions{Name: "lost"}, 3)

		resume()
		time.Sleep(20 * time.Second)
		select {
		case <-formerRun.Failed():
		default:
			l.violationf("the former owner of the tag still runs")
		}
		if !master.IsTagReused(formerRun.Err()) || former.current().run.open.Load() {
			l.violationf("the former owner has failed with %v, and its next daemon must not join either", formerRun.Err())
		}
		former.powerOff()
		former.restart()
		former.awaitOpen()
		if former.current().run.Membership().Tag() == tag {
			l.violationf("two nodes have tag %s", tag)
		}
		for _, n := range []*node{l.founder, next, former} {
			for id, want := range map[string]int{survivor: 1, namesake: 3} {
				if got, err := numberOf(id, n); got != want {
					l.violationf("from %s, instance %d responds as %d: %v", n.name, want, got, err)
				}
			}
			if got, err := numberOf(lost, n); !errors.Is(err, yr.InstanceNotFound) {
				l.violationf("from %s, the lost instance responds as %d: %v", n.name, got, err)
			}
		}
		former.stop()
	})
}
