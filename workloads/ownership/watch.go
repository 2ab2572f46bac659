package ownership

import (
	"cmp"
	"context"

	"yr/pkg/durable"
	"yr/pkg/retry"
)

// WatchPrefix calls onChange with the first page of records under a prefix, initially and after each change, until ctx ends.
func (m *Member) WatchPrefix(ctx context.Context, prefix string, onChange func([]durable.Record)) {
	for again := true; again; again = retry.Sleep(ctx, retryDelay) {
		m.watchPrefixOnce(ctx, prefix, onChange)
	}
}

// watchPrefixOnce returns at the first error from the records.
func (m *Member) watchPrefixOnce(ctx context.Context, prefix string, onChange func([]durable.Record)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var changes <-chan durable.Changes
	for {
		page, err := m.Records.Range(ctx, prefix, durable.PrefixEnd(prefix), 0)
		if err == nil && changes == nil {
			changes, err = m.Records.Watch(ctx, prefix, page.Revision)
		}
		if err != nil {
			return
		}
		onChange(page.Records)
		for changed := false; !changed; {
			c, open := <-changes
			if !open {
				return
			}
			changed = len(c.Events) > 0 && c.Revision > page.Revision
		}
	}
}

// termWatch mirrors the terms of the owner records under a prefix. The zero value is stopped.
// One goroutine uses it, and passes everything received from changes to apply.
type termWatch struct {
	terms    map[string]durable.Revision // by record key
	revision durable.Revision            // terms includes all changes up to this revision
	changes  <-chan durable.Changes      // nil while stopped
	cancel   context.CancelFunc
}

// start lists the records once, and then watches them until stop is called or ctx ends.
func (w *termWatch) start(ctx context.Context, records durable.Store, prefix string) error {
	listing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	terms, revision := map[string]durable.Revision{}, durable.Revision(0)
	for from, more := prefix, true; more; {
		page, err := records.Range(listing, from, durable.PrefixEnd(prefix), 0)
		if err != nil {
			return err
		}
		for _, r := range page.Records {
			terms[r.Key], from = r.Revision, r.Key+"\x00"
		}
		revision, more = cmp.Or(revision, page.Revision), page.More
	}
	watching, stop := context.WithCancel(ctx)
	changes, err := records.Watch(watching, prefix, revision)
	if err != nil {
		stop()
		return err
	}
	*w = termWatch{terms, revision, changes, stop}
	return nil
}

func (w *termWatch) stop() {
	if w.cancel != nil {
		w.cancel()
	}
	*w = termWatch{}
}

func (w *termWatch) apply(c durable.Changes, open bool) {
	if !open || c.Err != nil {
		w.stop()
		return
	}
	w.revision = c.Revision
	for _, e := range c.Events {
		if e.Deleted {
			delete(w.terms, e.Key)
		} else {
			w.terms[e.Key] = e.Revision
		}
	}
}

// ended reports whether a term is known to be over. The watch knows nothing about a term that is newer than its revision.
func (w *termWatch) ended(key string, term durable.Revision) bool {
	return term <= w.revision && w.terms[key] != term
}
