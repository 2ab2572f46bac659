package applications

// Keeps the output of recent deployments, and the reasons of those that were refused.

import (
	"context"
	"strings"
	"time"

	"yr/workloads/appspec"
)

// Limits of the attempts of one application, which are one record.
const (
	keptAttempts     = 10
	attemptRetention = 7 * 24 * time.Hour
	maxAttemptText   = 8 << 10 // bytes from the end of an output, and of a reason
	attemptTimeout   = 2 * time.Second
)

// Attempts returns the recent releases that were refused or have printed something, the newest first.
func (a *Applications) Attempts(ctx context.Context, id ID) (recent []appspec.Attempt, _ error) {
	var stored []appspec.Attempt
	_, err := a.store.get(ctx, id.key(attemptsPrefix), &stored)
	for _, attempt := range stored {
		if time.Since(attempt.Created) < attemptRetention {
			recent = append(recent, attempt)
		}
	}
	return recent, err
}

// show passes output, which has no secrets any more, to the client if it follows, and keeps its end.
func (r *rollout) show(text string) {
	r.output = endOf(r.output + text)
	if r.progress != nil {
		r.progress(text)
	}
}

func endOf(text string) string {
	if len(text) <= maxAttemptText {
		return text
	}
	return "..." + strings.ToValidUTF8(text[len(text)-maxAttemptText:], "")
}

// recordAttempt only logs its own failure, because the client gets the same output and reason.
func (r *rollout) recordAttempt(refusal error) {
	hasBegun := r.next != nil && !r.next.Created.IsZero()
	if !hasBegun || r.dryRun != nil || refusal == nil && r.output == "" {
		return
	}
	attempt := appspec.Attempt{
		Number: r.old.Number + 1, Created: time.Now().UTC(), By: r.next.By, RollbackOf: r.next.RollbackOf, Output: r.output,
	}
	if refusal != nil {
		reason := redact(r.id.reason(refusal), r.newValues)
		attempt.Refusal = endOf(hiddenInRequirement.ReplaceAllString(reason, "$1"))
	}
	ctx, cancel := context.WithTimeout(r.term, attemptTimeout)
	defer cancel()
	earlier, err := r.Attempts(ctx, r.id)
	if err == nil {
		all := append([]appspec.Attempt{attempt}, earlier[:min(len(earlier), keptAttempts-1)]...)
		record := put(r.id.key(attemptsPrefix), all)
		record.TTL = attemptRetention
		err = r.write(ctx, record)
	}
	if err != nil {
		r.opt.Log.Warn().Err(err).Str("application", r.id.Name).Msg("the dashboard will not show this release's output")
	}
}
