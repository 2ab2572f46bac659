package daemon

// A node that stops gives its keys and large values to the nodes that stay, so that a rolling restart loses none.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/master"
	"yr/master/slots"
	"yr/pkg/retry"
	"yr/pkg/session"
	"yr/pkg/yr"
)

const (
	handoverPoll           = 20 * time.Millisecond // how often a stopping node checks what it still holds
	handoverRequestTimeout = time.Second           // bounds one request to the leader

	servicesHandover = 4 * time.Second // bounds handOverServices
)

var (
	errLastNode   = errors.New("this is the last node")
	errOthersStop = errors.New("all other nodes are stopping too")
)

// handoverMarker is a file that exists from before a stopping node asks for its drain until its next start.
// The drain is in the registry, and stays there if the node is killed or cannot tell the leader that it leaves.
func (d *Daemon) handoverMarker() string { return filepath.Join(d.plan.Settings.DataDir, "handover") }

// PrepareStop comes before Close when the node was asked to stop. It gives the queues of services to other nodes,
// lets those start the processes of this node's actors, and makes Close hand over the keys.
func (d *Daemon) PrepareStop() {
	d.stopping.Store(true)
	if _, err := os.Stat(d.plan.Dir.NoHandover()); err != nil && d.plan.Settings.Handover > 0 {
		var preparing sync.WaitGroup
		preparing.Go(d.handOverServices)
		preparing.Go(d.warmUpActors)
		preparing.Wait()
	}
	d.handOver()
}

// warmUpActors runs while the node's actors still answer, so that no call waits for a new process on another node.
func (d *Daemon) warmUpActors() {
	if virtual := d.actors.Load(); virtual != nil && d.client.Joined() {
		ctx, cancel := context.WithTimeout(context.Background(), d.plan.Settings.Handover)
		defer cancel()
		virtual.WarmUpSuccessors(ctx)
	}
}

// handOverServices runs first in a stop, while the node still answers and passes on requests.
func (d *Daemon) handOverServices() {
	s := &d.plan.Settings
	if d.services != nil && d.client.Joined() && slots.HasSuccessor(d.client.Slots(), s.NodeID) {
		ctx, cancel := context.WithTimeout(context.Background(), min(s.Handover, servicesHandover))
		defer cancel()
		d.services.Owners().HandOverAll(ctx)
	}
}

// handOverKeys runs while the agent closes, after its sessions have ended: nothing can write a new value into this node's memory.
func (d *Daemon) handOverKeys(ctx context.Context) {
	node, timeout, m := d.plan.Settings.NodeID, d.plan.Settings.Handover, d.client.Slots()
	skip := os.Remove(d.plan.Dir.NoHandover()) == nil
	if !d.stopping.Load() || m == nil {
		return
	}
	keys, values := d.agent.KeysHeld()
	if skip || timeout == 0 {
		if values > 0 && slots.HasSuccessor(m, node) {
			d.warnAtStop("%d large values were discarded without a handover. They are lost unless they have a copy", values)
		}
		return
	}
	persists := d.plan.Settings.Spill.Persist // then the last node needs all slots, also the empty ones
	if keys+values == 0 && (!slots.HasSuccessor(m, node) || slots.Replicated(m, node) && !persists || !d.client.Joined()) {
		return
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := d.drainKeys(ctx)
	if errors.Is(err, errLastNode) || persists && slots.HasAll(d.client.Slots(), node) {
		return // saveKeys says what is discarded
	}
	if err == nil && persists { // the last master saves only if it knows that it is alone, and soon no leader can tell it
		d.agent.AwaitSuccessor(ctx)
	}
	if keys, values = d.agent.KeysUnsaved(); err == nil || keys+values == 0 {
		logf("the handover of keys ended after %v", time.Since(began).Round(time.Millisecond))
		return
	}
	d.warnAtStop("%d keys and %d large values were not handed over to other nodes, because %v. "+
		"They are lost unless a replica or the second level has them", keys, values, err)
}

// warnAtStop adds a sentence to what `yr stop` prints.
func (d *Daemon) warnAtStop(format string, args ...any) {
	logf(format, args...)
	d.stopWarnings = append(d.stopWarnings, fmt.Sprintf(format, args...))
	_ = os.WriteFile(d.plan.Dir.StopWarning(), []byte(strings.Join(d.stopWarnings, ". ")), 0o600) // the log has it too
}

// drainKeys returns when this node has no slot and no large value, or no other node can take them.
func (d *Daemon) drainKeys(ctx context.Context) error {
	s := &d.plan.Settings
	answered := time.Now()
	for begun := false; ctx.Err() == nil; retry.Sleep(ctx, handoverPoll) {
		m := d.client.Slots()
		if _, values := d.agent.KeysHeld(); values == 0 && !slots.Has(m, s.NodeID) {
			return nil
		}
		if begun && d.client.Joined() && slots.HasSuccessor(m, s.NodeID) {
			answered = time.Now()
			continue
		}
		err := d.confirmDrain(ctx, begun)
		if err == nil {
			begun, answered = true, time.Now()
			continue
		}
		if errors.Is(err, errLastNode) || errors.Is(err, errOthersStop) {
			return err
		}
		// Reachable masters may be electing a leader, so wait for a tenth of the timeout.
		if _, anyReachable := d.client.MasterStates(); !d.client.Joined() && (!anyReachable || time.Since(answered) >= s.Handover/10) {
			return errors.New("no leader answers")
		}
	}
	return fmt.Errorf("%v (values.stop_handover_seconds) did not suffice, or the other nodes have no room", s.Handover)
}

// confirmDrain asks the leader whether another node can take the keys, and begins the drain unless it has begun.
// The slot map cannot tell: a new leader keeps the old one for some seconds, so it may lack a master that has just restarted.
func (d *Daemon) confirmDrain(ctx context.Context, begun bool) error {
	s := &d.plan.Settings
	ctx, cancel := context.WithTimeout(ctx, handoverRequestTimeout)
	defer cancel()
	nodes, err := d.client.Nodes(ctx)
	if err != nil {
		return err
	}
	nodes = slices.DeleteFunc(nodes, func(n yr.NodeView) bool {
		_, keyless := n.Labels[master.LabelNoKeys]
		return n.ID == s.NodeID || keyless
	})
	switch {
	case len(nodes) == 0 && !begun:
		return errLastNode
	case !slices.ContainsFunc(nodes, func(n yr.NodeView) bool { return n.State.KeepsWork() }):
		return errOthersStop
	case begun || d.client.Draining().Draining:
		return nil
	}
	if err := session.WriteAtomic(d.handoverMarker(), nil, 0o600); err != nil {
		logf("if the node is still draining after its next start, run `yr uncordon %s`: %v", s.NodeID, err)
	}
	return d.client.BeginOwnDrain(ctx, s.Handover)
}

// endEarlierHandover lifts the drain that this node's last stop has left in the registry.
func (d *Daemon) endEarlierHandover(ctx context.Context) error {
	if _, err := os.Stat(d.handoverMarker()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if d.client.Draining().Draining {
		if err := d.client.SetCordoned(ctx, d.plan.Settings.NodeID, false); err != nil {
			return err
		}
		d.client.Kick()
	}
	return os.Remove(d.handoverMarker())
}
