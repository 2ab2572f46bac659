package daemon

// A node that stops gives its keys and large values to the nodes that stay, so that a rolling restart loses none.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"yr/master/slots"
	"yr/pkg/session"
)

// handoverPoll is how often a stopping node checks what it still holds.
const handoverPoll = 20 * time.Millisecond

// handoverMarker is a file that exists from before a stopping node asks for its drain until its next start.
// The drain is in the registry, and stays there if the node is killed or cannot tell the leader that it leaves.
func (d *Daemon) handoverMarker() string { return filepath.Join(d.plan.Settings.DataDir, "handover") }

// handOverKeys runs while the agent closes, after its sessions have ended: nothing can write a new value into this node's memory.
func (d *Daemon) handOverKeys(ctx context.Context) {
	node, timeout := d.plan.Settings.NodeID, d.plan.Settings.Handover
	if !d.stopping.Load() || timeout == 0 || !slots.HasSuccessor(d.client.Slots(), node) {
		return
	}
	keys, values := d.agent.KeysHeld()
	if keys+values == 0 && slots.Replicated(d.client.Slots(), node) {
		return
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := d.drainKeys(ctx)
	if keys, values = d.agent.KeysHeld(); err == nil || keys+values == 0 {
		logf("the handover of keys ended after %v", time.Since(began).Round(time.Millisecond))
		return
	}
	text := fmt.Sprintf("%d keys and %d large values were not handed over to other nodes, because %v. "+
		"They are lost unless a replica or the second level has them", keys, values, err)
	logf("%s", text)
	_ = os.WriteFile(d.plan.Dir.StopWarning(), []byte(text), 0o600) // the log has it too
}

// drainKeys returns when this node has no slot and no large value, or no other node can take them.
func (d *Daemon) drainKeys(ctx context.Context) error {
	s := &d.plan.Settings
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	d.running.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, handoverPoll) {
			if !d.client.Joined() {
				cancel(errors.New("no leader answers"))
			}
		}
	})
	if !d.client.Draining().Draining {
		if err := session.WriteAtomic(d.handoverMarker(), nil, 0o600); err != nil {
			logf("if the node is still draining after its next start, run `yr uncordon %s`: %v", s.NodeID, err)
		}
		if err := d.client.BeginOwnDrain(ctx, s.Handover); err != nil && ctx.Err() == nil {
			return err
		}
	}
	for ; ctx.Err() == nil; pause(ctx, handoverPoll) {
		m := d.client.Slots()
		if _, values := d.agent.KeysHeld(); values == 0 && !slots.Has(m, s.NodeID) {
			return nil
		}
		if !slots.HasSuccessor(m, s.NodeID) {
			return errors.New("all other nodes are stopping too")
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("%v (values.stop_handover_seconds) did not suffice, or the other nodes have no room", s.Handover)
	}
	return context.Cause(ctx)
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
