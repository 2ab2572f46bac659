package client

// The cluster's edition, which the leader names in the response to every heartbeat.

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"yr/master/masterpb"
	"yr/pkg/edition"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// Edition returns the cluster's edition as of the last heartbeat.
func (c *Client) Edition() edition.Edition {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.edition
}

// noteEdition takes in the edition of a heartbeat's response; mu is held.
func (c *Client) noteEdition(e edition.Edition) {
	if f := c.options.OnEdition; f != nil && e != c.edition {
		c.events.Add(func() { f(e) })
	}
	c.edition = e
}

// RaiseEdition has the leader raise the edition, and returns the edition that the cluster has afterwards. With dryRun
// the leader only checks that it could. The empty edition raises nothing.
func (c *Client) RaiseEdition(ctx context.Context, to edition.Edition, dryRun bool) (edition.Edition, error) {
	var response *masterpb.EditionResponse
	err := c.ask(ctx, func(ctx context.Context, leader masterpb.MasterClient) (err error) {
		response, err = leader.Edition(ctx, &masterpb.EditionRequest{RaiseTo: string(to), DryRun: dryRun})
		if status.Code(err) == codes.Unimplemented {
			return nil
		}
		return err
	})
	if leaderIsOld := err == nil && response == nil; leaderIsOld {
		err = skew.Require(c.oldestIn(nil), "edition "+to.String(), to.String())
	}
	if _, unknown := edition.Parse(string(to)); unknown == nil && yr.CodeOf(err) == yr.ParamInvalid {
		err = cmp.Or(c.Require("edition "+to.String(), to.String()), err) // an older leader calls the edition unknown
	}
	return edition.Edition(response.GetEdition()), err
}
