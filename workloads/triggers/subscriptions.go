package triggers

// Several triggers on one stream. They subscribe independently, and the stream frees an element as soon as its present
// subscribers have acknowledged it.

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"yr/pkg/retry"
)

// maxSubscriptionWait ends the wait for a trigger that cannot subscribe, for example because of the stream's mode.
const maxSubscriptionWait = time.Minute

// awaitOtherSubscriptions returns when all triggers on the stream have subscribed, or after maxSubscriptionWait.
func (c *consumer) awaitOtherSubscriptions(term context.Context) error {
	began := time.Now()
	for backoff := (retry.Backoff{Min: backlogInterval, Max: reportInterval}); ; {
		err := c.checkSubscriptions(term)
		waited := time.Since(began)
		if err == nil || waited > maxSubscriptionWait {
			return nil
		}
		if waited > reportInterval {
			c.report(term, c.reported.Lag, err)
		}
		if !backoff.Sleep(term) {
			return term.Err()
		}
	}
}

func (c *consumer) checkSubscriptions(term context.Context) error {
	ctx, cancel := context.WithTimeout(term, recordsTimeout)
	defer cancel()
	tenant, stream := c.spec.ID.Tenant, c.spec.Trigger.Stream
	client, err := c.opt.Streams(ctx, tenant)
	if err != nil {
		return err
	}
	records, err := c.store.all(ctx, specsPrefix+string(tenant)+"/")
	if err != nil {
		return err
	}
	for _, r := range records {
		var other Spec
		if json.Unmarshal(r.Value, &other) != nil || other.Trigger.Stream != stream || other.ID == c.spec.ID {
			continue
		}
		if _, err := client.SubscriptionLag(ctx, stream, other.ID.consumerName()); err != nil {
			return fmt.Errorf("it waits up to %v for trigger %s to subscribe too: %w", maxSubscriptionWait, other.ID, err)
		}
	}
	return nil
}
