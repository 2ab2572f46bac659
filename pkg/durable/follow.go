package durable

import (
	"context"
	"time"

	"yr/pkg/retry"
)

// followPause is the time between two attempts of Follow to reach the records.
const followPause = 200 * time.Millisecond

// Follow reports the records under a prefix and then their changes, until ctx ends. With replaceAll, the events are
// all records that exist. That is so at first, and after the watch has broken.
func Follow(ctx context.Context, s Store, prefix string, apply func(events []Event, replaceAll bool)) {
	for ok := true; ok; ok = retry.Sleep(ctx, followPause) {
		followUntilError(ctx, s, prefix, apply)
	}
}

func followUntilError(ctx context.Context, s Store, prefix string, apply func(events []Event, replaceAll bool)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first Changes
	for from, more := prefix, true; more; {
		page, err := s.Range(ctx, from, PrefixEnd(prefix), 0)
		if err != nil {
			return
		}
		more = page.More
		if first.Revision == 0 {
			first.Revision = page.Revision
		}
		for _, r := range page.Records {
			from, first.Events = r.Key+"\x00", append(first.Events, Event{Record: r})
		}
	}
	apply(first.Events, true)
	changes, err := s.Watch(ctx, prefix, first.Revision)
	if err != nil {
		return
	}
	for step := range changes {
		if step.Err != nil {
			return
		}
		if len(step.Events) > 0 {
			apply(step.Events, false)
		}
	}
}
