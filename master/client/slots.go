package client

// Which node is home of which slot: the leader's map, kept up to date, and what
// this node says about the slots that are at home here.

import (
	"context"
	"slices"
	"time"

	"yr/master"
	"yr/master/internal/codec"
	"yr/master/masterpb"
	"yr/master/slots"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// slotsWait is how long a question for a newer map may hang: longer than the
// leader lets it.
const slotsWait = 15 * time.Second

// Slots is the last slot map that was given to OnSlots, nil before the first.
func (c *Client) Slots() *yr.SlotMap {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.slots.Map()
}

// Authority is until when this node may decide about the slots that are at home here
// by the last map it was given. It is in the past for a node that is lost, that was
// declared dead, or that has missed a map for too long.
//
// hot: asked for every turn of the home.
func (c *Client) Authority() time.Time {
	c.mu.Lock()
	until := c.slots.Authority()
	c.mu.Unlock()
	if until.IsZero() {
		return until
	}
	return until.Add(-c.Clock().SuspendedAt(time.Now()))
}

// withSuspensions converts a time to the scale of c.slots, which goes on during a suspension as the leader's clock does.
func (c *Client) withSuspensions(at time.Time) time.Time { return at.Add(c.Clock().SuspendedAt(at)) }

// SlotsInSync says that the replica of these slots, which are at home here by the map
// of that version, has everything, and that nothing will be answered that it does
// not have. That holds until a map changes the slot (SlotMap.Since).
func (c *Client) SlotsInSync(version uint64, list []yr.Slot) {
	c.reportSlots(list, slots.Report{Version: version, InSync: true})
}

// SlotsAlone says that the replica of these slots cannot be reached. The home may go
// on without it when a map changes the slot and says SlotCopying, or names another.
func (c *Client) SlotsAlone(version uint64, list []yr.Slot) {
	c.reportSlots(list, slots.Report{Version: version})
}

// SlotsStalled asks for other replicas of these slots. The home waits for the present ones until a map releases them.
func (c *Client) SlotsStalled(version uint64, list []yr.Slot) {
	c.reportSlots(list, slots.Report{Version: version, Stalled: true})
}

func (c *Client) reportSlots(list []yr.Slot, report slots.Report) {
	c.mu.Lock()
	c.slots.Report(list, report)
	c.mu.Unlock()
	select {
	case c.tell <- struct{}{}:
	default: // it is about to
	}
}

// ChangeKeyGroups returns the version of a stored slot map that has the change.
func (c *Client) ChangeKeyGroups(ctx context.Context, change yr.KeyGroupChange) (version uint64, err error) {
	groups := &masterpb.KeyGroupChange{Tenant: string(change.Tenant), Names: change.Names, AcceptLoss: change.AcceptLoss}
	err = c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) error {
		answer, err := leader.ReportSlots(ctx, &masterpb.ReportSlotsRequest{Epoch: c.leaders.seen(), Groups: groups})
		version = answer.GetVersion()
		return err
	})
	if err == nil && version == 0 && len(change.Names) > 0 {
		return 0, yr.E("record replicated keys", yr.VersionMismatch, "the leader runs yr %s; upgrade it", unreportedVersion)
	}
	return version, err
}

// followSlots asks for one map after the other.
func (c *Client) followSlots(ctx context.Context) {
	for whole := false; ctx.Err() == nil; {
		have := c.Slots()
		request := &masterpb.SlotsRequest{Epoch: c.leaders.seen(), Whole: whole}
		if have != nil {
			request.Have = have.Version
		}
		var answer *masterpb.SlotsResponse
		err := c.leaders.attend(ctx, func(ctx context.Context, leader masterpb.MasterClient) (err error) {
			ctx, cancel := context.WithTimeout(ctx, slotsWait)
			defer cancel()
			answer, err = leader.Slots(ctx, request)
			return err
		})
		if err != nil {
			retry.Sleep(ctx, retry.Jitter(retryAfter)) // the reports look for another leader
			continue
		}
		if answer.GetVersion() <= request.GetHave() {
			whole = false
			continue
		}
		m, err := codec.SlotMap(have, answer)
		if whole = err != nil && !whole; err != nil {
			c.options.Log.Warn().Err(err).Msg("the slot map is read again, all of it")
			retry.Sleep(ctx, retry.Jitter(retryAfter))
			continue
		}
		if err := c.confirmSlots(ctx, m, request.GetHave()); err != nil {
			c.options.Log.Debug().Err(err).Msg("the slot map could not be confirmed, and is read again")
			retry.Sleep(ctx, retry.Jitter(retryAfter))
			continue
		}
		c.options.OnSlots(m)
		c.mu.Lock()
		c.slots.Give(m, c.options.Machine.ID, c.incarnation)
		c.mu.Unlock()
	}
}

// confirmSlots tells the leader that this node is about to act on a map, if slots.MustConfirm requires that.
func (c *Client) confirmSlots(ctx context.Context, m *yr.SlotMap, have uint64) error {
	self := slots.MustConfirm(m, have, c.options.Machine.ID)
	c.mu.Lock()
	incarnation := c.incarnation
	c.mu.Unlock()
	if self == nil || self.Incarnation < incarnation {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, master.LostAfter)
	defer cancel()
	return c.leaders.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) error {
		_, err := leader.ReportSlots(ctx, &masterpb.ReportSlotsRequest{
			Epoch: c.leaders.seen(), Node: string(self.ID), Incarnation: self.Incarnation, Confirms: m.Version,
		})
		return err
	})
}

// tellSlots tells the leader what was said about slots until a map shows that he knows.
func (c *Client) tellSlots(ctx context.Context) {
	again := time.NewTimer(master.ReportEvery)
	defer again.Stop()
	for {
		select {
		case <-c.tell:
		case <-again.C:
		case <-ctx.Done():
			return
		}
		c.mu.Lock()
		request := &masterpb.ReportSlotsRequest{Node: string(c.options.Machine.ID), Incarnation: c.incarnation, Epoch: c.leaders.seen()}
		for _, r := range c.slots.Reports() {
			request.Slots = append(request.Slots, uint32(r.Slot))
			request.Versions, request.InSync = append(request.Versions, r.Version), append(request.InSync, r.InSync)
			request.Stalled = append(request.Stalled, r.Stalled)
		}
		c.mu.Unlock()
		if len(request.GetSlots()) > 0 {
			try, cancel := context.WithTimeout(ctx, master.LostAfter)
			err := c.leaders.ask(try, func(ctx context.Context, leader masterpb.MasterClient) error {
				// A node that receives nothing takes all replicas for unreachable, and is declared dead soon. Its keys
				// would be lost if the leader had given the replicas up, so an empty report must be answered first.
				if slices.Contains(request.GetInSync(), false) {
					if _, err := leader.ReportSlots(ctx, &masterpb.ReportSlotsRequest{Epoch: request.GetEpoch()}); err != nil {
						return err
					}
				}
				_, err := leader.ReportSlots(ctx, request)
				return err
			})
			cancel()
			if err != nil {
				c.options.Log.Debug().Err(err).Msg("the leader has not heard how the replicas are")
			}
		}
		delay := master.ReportEvery
		if len(request.GetSlots()) == 0 {
			delay = retry.UntilTick(delay)
		}
		again.Reset(delay)
	}
}
