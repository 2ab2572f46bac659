package cli

// The stored output of deployed functions, which has times and releases, and outlives restarts and nodes.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// followOverlap is how far before its newest entry a follower reads again, because the nodes' clocks differ.
const followOverlap = 30 * time.Second

// ParseSince reads a time, or a duration before now.
func ParseSince(text string, now time.Time) (time.Time, error) {
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", time.DateTime, "2006-01-02 15:04", time.DateOnly} {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return at, nil
		}
	}
	return now, yr.E("logs", yr.ParamInvalid, "write a duration such as 10m or 48h, or a time such as 2026-05-01 or \"2026-05-01 14:30\"")
}

// history returns the stored entries of some functions, the oldest first.
func history(ctx context.Context, c *client.Client, functions []yr.URN, since time.Time) (all []httpapi.LogEntry, _ error) {
	for _, u := range functions {
		entries, err := c.LogHistory(ctx, u, since)
		if err != nil {
			return nil, err
		}
		all = append(all, entries...)
	}
	slices.SortStableFunc(all, func(a, b httpapi.LogEntry) int { return a.Time.Compare(b.Time) })
	return all, nil
}

func printEntries(entries []httpapi.LogEntry, opt client.LogOptions, out *Output) {
	var lines []string
	for _, e := range entries {
		if e.Time.Before(opt.Since) {
			continue
		}
		label := e.Worker
		if opt.Timestamps {
			release := "release=" + e.Release
			if e.Release == "" {
				release = "version=" + e.Version
			}
			label = e.Time.Local().Format(time.RFC3339) + " " + release + " " + label //nolint:gosmopolitan,nolintlint // the user's
		}
		if e.Skipped > 0 {
			lines = append(lines, fmt.Sprintf("%s | [yr: %d bytes of output were not stored]\n", label, e.Skipped))
		}
		for line := range strings.Lines(e.Text) {
			if cmp.Or(httpapi.LogStream(opt.Stream), e.Stream) == e.Stream {
				lines = append(lines, label+" | "+strings.TrimSuffix(line, "\n")+"\n")
			}
		}
	}
	_, _ = fmt.Fprint(out.Out, strings.Join(httpapi.LastLines(lines, opt.Tail), ""))
}

// printEarlier prints the stored output of the instances whose files are not among the listed ones.
func printEarlier(ctx context.Context, c *client.Client, d deployed, listed []httpapi.LogInstance, opt client.LogOptions, out *Output) bool {
	entries, err := history(ctx, c, d.functions, time.Time{})
	if code := yr.CodeOf(err); code == yr.Communication || code == yr.DeadlineExceeded { // an older node lacks the route
		out.Warnf("earlier logs are missing: %v", err)
	}
	entries = slices.DeleteFunc(entries, func(e httpapi.LogEntry) bool {
		return slices.ContainsFunc(listed, func(in httpapi.LogInstance) bool { return in.Worker == e.Worker })
	})
	printEntries(entries, opt, out)
	return len(entries) > 0
}

// timedLogs prints the stored output of all instances in the order of time.
func timedLogs(ctx context.Context, c *client.Client, d deployed, opt client.LogOptions, out *Output) error {
	if err := c.FlushLogs(ctx, d.URN); err != nil {
		return err
	}
	for since, seen := opt.Since, map[string]bool{}; ; opt.Tail = -1 {
		entries, err := history(ctx, c, d.functions, since)
		if err != nil && ctx.Err() == nil {
			return err
		}
		before := seen
		seen = map[string]bool{}
		for _, e := range entries {
			seen[e.ID] = true
			if from := e.Time.Add(-followOverlap); from.After(since) {
				since = from
			}
		}
		printEntries(slices.DeleteFunc(entries, func(e httpapi.LogEntry) bool { return before[e.ID] }), opt, out)
		if !opt.Follow || !retry.Sleep(ctx, newInstancesEvery) {
			return nil
		}
	}
}
