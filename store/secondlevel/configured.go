package secondlevel

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync"
	"time"

	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// clusterKey is the record with the random ID under which a cluster owns its area.
const clusterKey = "keys/cluster"

// Options say which second level a node has.
type Options struct {
	Config  config.SecondLevel
	Records durable.Store // nil: the cluster has none, and a directory or bucket takes small values too

	ID              string // of a cluster without Records
	PredatesAreas   bool   // the node has run with a version that had no areas
	CollectsOrphans bool   // this node removes orphaned uploads from the records; at least one node must
	// Cluster is the ID of the node's cluster. A restored cluster gets the area of its original only while that is stopped.
	Cluster yr.ClusterID
	// Resumed says that programs already depend on the node, so Open does not wait for the storage.
	Resumed bool
	Warn    func(format string, args ...any)
}

// Configured is the Level of a node. It also tracks the health of the storage.
type Configured struct {
	Level
	opt       Options
	records   *records  // nil: every value is in the directory or bucket
	areaClaim areaClaim // without a storage, every value is in the records
	area      string    // empty until claimed; owned by Open, then by the monitoring goroutine
	gate      gate

	stop    context.CancelFunc
	running sync.WaitGroup

	mu                   sync.Mutex
	lastCheck, lastWrite error
	unsaved              int
}

// New returns the configured Level, not yet opened, or nil if none is configured.
func New(o Options) (c *Configured, err error) {
	c = &Configured{opt: o, areaClaim: areaClaim{predatesAreas: o.PredatesAreas, period: checkInterval, warn: o.Warn}, stop: func() {}}
	switch {
	case o.Config.Off, o.Config.Dir == "" && o.Config.Bucket.Endpoint == "" && o.Records == nil:
		return nil, nil //nolint:nilnil // no level is no error
	case o.Config.Dir != "":
		c.areaClaim.storage = share(o.Config.Dir)
	case o.Config.Bucket.Endpoint != "":
		if c.areaClaim.storage, err = newBucket(o.Config.Bucket); err != nil {
			return nil, err
		}
	}
	if c.areaClaim.storage != nil {
		c.Level = newVersions(&c.gate)
	}
	if o.Records != nil && !o.Config.All {
		c.records = newRecords(o.Records, c.Level)
		c.Level = c.records
	}
	return c, nil
}

// Open claims the cluster's area of a directory or bucket, and fails if that cannot be used.
func (c *Configured) Open(ctx context.Context) error {
	background, stop := context.WithCancel(context.Background())
	c.stop = stop
	if c.records != nil && c.opt.CollectsOrphans {
		c.running.Go(func() {
			for again := true; again; again = retry.Sleep(background, collectInterval) {
				_ = c.records.collectOrphans(background) // the next round retries
			}
		})
	}
	if c.areaClaim.storage == nil {
		return nil
	}
	if c.opt.Resumed {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
	}
	if err := c.checkArea(ctx); err != nil && !c.opt.Resumed {
		return err
	}
	if _, isBucket := c.areaClaim.storage.(*bucket); isBucket && (c.opt.CollectsOrphans || c.opt.Records == nil) {
		c.running.Go(func() { c.sweepUploads(background) })
	}
	c.running.Go(func() {
		for retry.Sleep(background, c.areaClaim.period) {
			_ = c.checkArea(background) // View reports the error
		}
	})
	return nil
}

// Close implements Level.
func (c *Configured) Close(ctx context.Context) error {
	c.stop()
	c.running.Wait()
	err := c.Level.Close(ctx)
	if b, ok := c.areaClaim.storage.(*bucket); ok {
		b.transport.CloseIdleConnections()
	}
	return err
}

// checkArea claims the area, or confirms that this cluster still owns it.
func (c *Configured) checkArea(ctx context.Context) (err error) {
	if c.area == "" {
		err = c.claim(ctx)
	} else {
		err = c.areaClaim.confirmOwner(ctx, c.area)
	}
	err = failed(ctx, "the second level of keys", err)
	switch _, closed := c.gate.pass(); {
	case c.area == "", errors.Is(err, yr.KeyExists):
		c.gate.set(nil, yr.E("storage", yr.DiskFailed, "%v", err))
	case err == nil && closed != nil:
		c.gate.set(c.areaClaim.shelf(c.area), nil)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastCheck = err
	return err
}

func (c *Configured) claim(ctx context.Context) error {
	t := &c.areaClaim
	id, err := c.identify(ctx)
	if err != nil {
		return err
	}
	name, other := cmp.Or(c.opt.Config.Cluster, "default"), id
	if c.records != nil { // the values are useless without the heads in these records, so no other cluster may take over
		name, other = other, name
	}
	if c.opt.Cluster.Restored() {
		id += " " + string(c.opt.Cluster)
	}
	t.self, t.areas = owner{ID: id, Name: name}, []string{firstArea, firstArea + "-" + fold(name), firstArea + "-" + fold(other)}
	area, err := t.claim(ctx)
	if err == nil {
		c.area = area
		c.gate.set(t.shelf(area), nil)
	}
	return err
}

// identify returns the cluster's ID. The first node to call it generates the ID.
func (c *Configured) identify(ctx context.Context) (string, error) {
	store := c.opt.Records
	if store == nil {
		return c.opt.ID, nil
	}
	ctx, stop := context.WithTimeout(ctx, chunkTimeout)
	defer stop()
	if c.records != nil { // the records are authoritative, because this node may be new or restored
		heads, err := store.Range(ctx, headsPrefix, durable.PrefixEnd(headsPrefix), 1)
		if err != nil {
			return "", err
		}
		c.areaClaim.predatesAreas = len(heads.Records) > 0
	}
	for {
		if id, ok, err := store.Get(ctx, clusterKey); ok || err != nil {
			return string(id.Value), err
		}
		if _, _, err := durable.CompareAndSet(ctx, store, clusterKey, 0, []byte(rand.Text())); err != nil {
			return "", err
		}
	}
}

// Put implements Level.
func (c *Configured) Put(ctx context.Context, k Key, m Meta, value io.ReaderAt) error {
	return c.recordWrite(ctx, c.Level.Put(ctx, k, m, value))
}

// Stage implements Level. Storage that is known to fail is not tried, so that the key keeps its value.
func (c *Configured) Stage(ctx context.Context, k Key, size uint64, value io.ReaderAt) (Staged, error) {
	c.mu.Lock()
	err := c.lastCheck
	c.mu.Unlock()
	if err != nil {
		return nil, yr.E("keep "+k.String(), yr.DiskFailed, "%v", err)
	}
	staged, err := c.Level.Stage(ctx, k, size, value)
	return staged, c.recordWrite(ctx, err)
}

// UseReserve lets all further writes pass a full disk or quota of the records. A stopping node calls it, because it
// would lose the acknowledged values that wait for space.
func (c *Configured) UseReserve() {
	if c.records != nil {
		c.records.useReserve.Store(true)
	}
}

// recordWrite records the outcome of a write, unless the write was canceled.
func (c *Configured) recordWrite(ctx context.Context, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A refusal at the reserve or a quota is no failure of the storage, and the masters report it.
	refused := durable.IsRefusal(err) && !errors.Is(err, durable.ErrUnavailable)
	reportedByMasters := refused && c.records != nil && c.records.large == nil
	if ctx.Err() == nil && !reportedByMasters {
		c.lastWrite = err
	}
	return err
}

// CountUnsaved counts a value that was acknowledged and could not be saved.
func (c *Configured) CountUnsaved() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unsaved++
}

// View describes the storage for large values and its current error. c may be nil.
func (c *Configured) View() yr.SecondLevelView {
	if c == nil {
		return yr.SecondLevelView{Kind: "none"}
	}
	v := yr.SecondLevelView{Kind: "records"}
	switch s := c.areaClaim.storage.(type) {
	case share:
		v.Kind, v.Place = "directory", string(s)
	case *bucket:
		v.Kind, v.Place = "bucket", s.name+" at "+c.opt.Config.Bucket.Endpoint
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v.Unsaved = c.unsaved
	if err := cmp.Or(c.lastCheck, c.lastWrite); err != nil {
		v.Error = err.Error()
	}
	return v
}
