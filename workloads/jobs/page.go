package jobs

// Pages of the list of jobs.

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/durable"
	"yr/pkg/retry"
	core "yr/pkg/yr"
)

const (
	opList = "list jobs"
	// parallelReads is how many jobs of a page are read at once. Concurrent reads share the leader's round trips.
	parallelReads = 32
	// indexPollInterval is how often a request looks whether the index has been loaded.
	indexPollInterval = 5 * time.Millisecond
)

// Page returns some of the jobs that a filter selects, newest first, and the number of all of them.
func (js *Jobs) Page(ctx context.Context, f Filter, offset, limit int) ([]core.SubmissionView, int, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	x, err := js.currentIndex(ctx)
	if err != nil {
		return nil, 0, core.Wrap(opList, core.Communication, err)
	}
	keys, total := x.page(f, offset, limit)
	views := make([]core.SubmissionView, len(keys))
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallelReads)
	for i, key := range keys {
		reads.Go(func() error {
			r, found, err := js.opt.Records.Get(ctx, key)
			if err != nil || !found {
				return err
			}
			j, err := decode(r)
			views[i] = j.SubmissionView
			return err
		})
	}
	if err := reads.Wait(); err != nil {
		return nil, 0, core.Wrap(opList, core.Communication, err)
	}
	hasJustLeftTheList := func(v core.SubmissionView) bool {
		return v.ID == "" || f.State != "" && v.State != f.State || f.Node != "" && v.Node != f.Node
	}
	views = slices.DeleteFunc(views, hasJustLeftTheList)
	return views, total - (len(keys) - len(views)), nil
}

func (js *Jobs) currentIndex(ctx context.Context) (*index, error) {
	select {
	case js.indexWanted <- struct{}{}:
	default:
	}
	for ok := true; ok; ok = retry.Sleep(ctx, indexPollInterval) {
		if x := js.index.Load(); x != nil {
			err := x.catchUp(ctx)
			if !errors.Is(err, durable.ErrCompacted) {
				return x, err
			}
		}
	}
	return nil, core.E("read the jobs", core.Communication, "node %s has not read them all yet, because there are many "+
		"or no majority of the masters responds; try again, and see `yr status`", js.opt.Node)
}

// keepIndex loads the index and keeps it current. A master begins at once, and another node at its first list.
func (js *Jobs) keepIndex(ctx context.Context) {
	if !js.opt.Master {
		select {
		case <-js.indexWanted:
		case <-ctx.Done():
			return
		}
	}
	for ok := true; ok; ok = retry.Sleep(ctx, pollInterval) {
		x, err := loadIndex(ctx, js.opt.Records)
		if err != nil {
			continue
		}
		js.index.Store(x)
		for !errors.Is(x.followUpTo(ctx, math.MaxUint64), durable.ErrCompacted) && retry.Sleep(ctx, retryDelay) {
			continue
		}
		js.index.Store(nil)
	}
}
