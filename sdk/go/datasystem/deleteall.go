package datasystem

import (
	"context"
	"errors"
)

// DeleteAll deletes every key of the client's tenant, with the saved states and checkpoints of its instances.
func (c *Client) DeleteAll(ctx context.Context) error {
	for _, keys := range []*Client{c, c.hidden()} {
		for found := true; found; { // deletions may make a listing skip keys
			var err error
			if found, err = keys.deleteListed(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Client) deleteListed(ctx context.Context) (found bool, _ error) {
	const batchSize = 1000
	var batch []string
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		err := c.Delete(ctx, batch...)
		if batch, found = batch[:0], true; errors.Is(err, ErrNotFound) {
			return nil
		}
		return err
	}
	for stat, err := range c.List(ctx, "") {
		if batch = append(batch, stat.Key); err == nil && len(batch) == batchSize {
			err = flush()
		}
		if err != nil {
			return found, err
		}
	}
	err := flush()
	return found, err
}
