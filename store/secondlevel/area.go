package secondlevel

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Each cluster has an area of its own in a directory or bucket, with a file in it that names the owner.
// The first cluster gets firstArea, which is where versions without areas keep everything, so
// that it can be upgraded node by node. The others get firstArea-NAME.
const (
	firstArea = "datasystem"
	ownerFile = "owner"

	// checkInterval is how often a node reads the owner file. The read shows that the storage works, and finds challenges.
	checkInterval = 2 * time.Second
	// challengeChecks is the number of checks after which an owner that has not responded counts as stopped.
	challengeChecks = 3
	// checkTimeout bounds one request for the owner file.
	checkTimeout = 5 * time.Second
)

// storage is a directory or bucket as a whole.
type storage interface {
	fmt.Stringer
	// readOwner returns an area's owner file. The error is fs.ErrNotExist only if the storage itself is there.
	readOwner(ctx context.Context, area string) ([]byte, error)
	// writeOwner makes the area if necessary. With first, the error is fs.ErrExist if the file exists.
	writeOwner(ctx context.Context, area string, text []byte, first bool) error
	shelf(area string) shelf
}

// owner is the content of an owner file.
type owner struct {
	ID string `json:"id"`
	// Name is the name that a cluster with another ID must have to take over the area.
	Name string `json:"name"`
	// Challenger is the ID of a cluster that wants to take over. A running owner clears the field.
	Challenger string `json:"challenger,omitempty"`
	// Copying is set until the area has the values that the cluster kept in firstArea.
	Copying bool `json:"copying,omitempty"`
}

// areaClaim claims and keeps one cluster's area in a storage.
type areaClaim struct {
	storage
	self          owner
	areas         []string // the candidates in order: firstArea, the area that the cluster would create, any others
	predatesAreas bool     // the cluster may have stored values before areas existed
	period        time.Duration
	warn          func(format string, args ...any)
}

// owner reads the owner of an area. The ID is empty if the area has no owner.
func (t *areaClaim) owner(ctx context.Context, area string) (o owner, err error) {
	ctx, stop := context.WithTimeout(ctx, checkTimeout)
	defer stop()
	text, err := t.readOwner(ctx, area)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return o, nil
	case errors.Is(err, context.DeadlineExceeded):
		return o, yr.E(t.String(), yr.Communication, "no answer within %v; check ds_worker.args.obs_endpoint, and that the store runs", checkTimeout)
	case err == nil && json.Unmarshal(text, &o) != nil:
		return o, yr.E(t.String(), yr.DiskFailed, "%s/%s is damaged; remove it, and start the cluster whose keys lie there before any other", area, ownerFile)
	}
	return o, err
}

func (t *areaClaim) setOwner(ctx context.Context, area string, o owner, first bool) error {
	ctx, stop := context.WithTimeout(ctx, checkTimeout)
	defer stop()
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return t.writeOwner(ctx, area, text, first)
}

// claim finds the cluster's area, or takes one.
func (t *areaClaim) claim(ctx context.Context) (string, error) {
	for ctx.Err() == nil {
		owners := make([]owner, len(t.areas))
		for i, area := range t.areas {
			o, err := t.owner(ctx, area)
			if err != nil {
				return "", err
			}
			if o.ID == t.self.ID {
				return area, t.finishMigration(ctx, area, o)
			}
			owners[i] = o
		}
		at := 1
		if owners[1].ID == "" && (owners[0].ID == "" || owners[0].Name == t.self.Name) {
			at = 0
		}
		if err := t.take(ctx, t.areas[at], owners[at]); err != nil && !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
	return "", ctx.Err()
}

// take claims an area whose owner is missing or stopped.
func (t *areaClaim) take(ctx context.Context, area string, o owner) (err error) {
	next := t.self
	if o.ID == "" {
		next.Copying = t.predatesAreas && area != firstArea
		return t.setOwner(ctx, area, next, true)
	}
	o.Challenger = t.self.ID
	if err := t.setOwner(ctx, area, o, false); err != nil {
		return err
	}
	for range challengeChecks {
		if !retry.Sleep(ctx, t.period) {
			return ctx.Err()
		}
		if o, err = t.owner(ctx, area); err != nil || o.ID == t.self.ID { // another node of this cluster was faster
			return err
		}
		if o.Challenger != t.self.ID {
			return yr.E(t.String(), yr.KeyExists, "a running cluster of the same name (%q) keeps its keys there; %s", o.Name, rename)
		}
	}
	t.warn("%s: this cluster takes over the keys of a stopped one of the same name (%q); clusters that are to keep their keys apart need different values of ds_worker.args.cluster_name", t, o.Name)
	next.Copying = o.Copying
	return t.setOwner(ctx, area, next, false)
}

const rename = "give this one another ds_worker.args.cluster_name, or another directory or bucket"

// finishMigration finishes the migration of values into an area.
func (t *areaClaim) finishMigration(ctx context.Context, area string, o owner) error {
	if o == t.self {
		return nil
	}
	if o.Copying {
		if err := copyUnowned(ctx, t.shelf(firstArea), t.shelf(area)); err != nil {
			return err
		}
	}
	return t.setOwner(ctx, area, t.self, false)
}

// confirmOwner clears a challenge. It fails if the storage fails, or the area is no longer this cluster's.
func (t *areaClaim) confirmOwner(ctx context.Context, area string) error {
	o, err := t.owner(ctx, area)
	switch {
	case err != nil:
		return err
	case o.ID == "":
		return yr.E(t.String(), yr.DiskFailed, "%s/%s is gone; mount the storage again, or restart the node if it was emptied on purpose", area, ownerFile)
	case o.ID != t.self.ID:
		return yr.E(t.String(), yr.KeyExists, "another cluster of the same name (%q) has taken over the keys there; %s", o.Name, rename)
	case o.Challenger != "":
		return t.setOwner(ctx, area, t.self, false)
	}
	return nil
}

// copyUnowned copies the values that were written before there were areas, since their owner is unknown. It resumes after an interruption.
func copyUnowned(ctx context.Context, from, to shelf) error {
	group, inner := errgroup.WithContext(ctx)
	group.SetLimit(loaders)
	err := from.all(inner, 0, yr.Slots-1, func(slot yr.Slot, name string, found []uint64) {
		if len(found) == 0 {
			return
		}
		group.Go(func() error {
			err := copyVersion(inner, from, to, slot, name, found[len(found)-1])
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrDamaged) {
				return nil
			}
			return err
		})
	})
	return errors.Join(group.Wait(), err)
}

func copyVersion(ctx context.Context, from, to shelf, slot yr.Slot, name string, version uint64) error {
	if there, err := to.list(ctx, slot, name); err != nil || len(there) > 0 {
		return err
	}
	f, err := from.open(ctx, slot, name, version, whole)
	if err != nil {
		return err
	}
	defer f.Close()
	h, _, err := readHead(f)
	if err != nil || h.owned {
		return err
	}
	return to.write(ctx, slot, name, version, io.NewSectionReader(f, 0, int64(h.length()+h.Size))) //nolint:gosec // a file's size
}
