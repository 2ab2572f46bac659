package sandboxes

// The stored copy of a sandbox's files. Each sandbox has a set of chunks, and its record names one stream of that set.

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	core "yr/pkg/yr"
	"yr/workloads/sandboxes/chunks"
)

// refusalPause is the time between two attempts to store an idle sandbox, or an image, for which there was no room.
const refusalPause = time.Hour

// set returns the chunks of a sandbox by its ID, or those of an image by its digest.
func (s Service) set(name string) chunks.Set {
	return chunks.Set{Records: s.all.opt.Records, Name: ownerName(s.tenant, name)}
}

// isRefusal reports whether data was too large, so that another attempt would fail as well.
func isRefusal(err error) bool {
	return err != nil && slices.Contains([]core.Code{core.DiskFull, core.ParamInvalid}, core.CodeOf(err))
}

// storeCopy lets any node resume a stopped sandbox.
func (o *operation) storeCopy(ctx context.Context) error {
	if o.r.State == Running {
		return errChanged
	}
	if o.r.Copy != nil {
		return nil
	}
	next := *o.r
	next.Earlier = nil
	err := o.storeChanges(ctx, &next)
	if err == nil {
		o.r = &next
	}
	if err == nil || isRefusal(err) { // after another failure, the next attempt continues with the stored chunks
		o.trim(o.id)
	}
	return err
}

func (o *operation) storeChanges(ctx context.Context, r *record) error {
	writer, err := o.set(o.id).Begin(ctx)
	if err != nil {
		return err
	}
	n := newSnapshot()
	err = o.all.opt.Disks.Export(ctx, r.Disk, func(archive io.Reader) error {
		entries, err := zstd.NewReader(archive, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		defer entries.Close()
		n.Stream, err = writer.Store(ctx, entries, maxSnapshotBytes)
		return err
	})
	if err != nil {
		return err
	}
	n.Format, n.Size, n.Added, n.Taken, n.Expires = chunkedFormat, n.Stream.Size, writer.Added, r.Since, r.Expires
	if n.Warning, err = o.keepImage(ctx, r.Digest); err != nil {
		return err
	}
	r.Copy = n
	return o.writeThrough(o.all.ctx, writer, r)
}

// readArchive writes a copy or a snapshot as the archive of Disks.Import.
func (o *operation) readArchive(ctx context.Context, n *Snapshot, to io.Writer) error {
	if n.Stream == nil {
		return o.readChunks(ctx, n, to)
	}
	archive, err := zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	if err := o.set(o.id).Read(ctx, n.Stream, archive); err != nil {
		return err
	}
	return archive.Close()
}

// trim deletes the chunks that a sandbox's record does not name. After a failure, the next copy or collection does.
func (s Service) trim(id string) {
	err := s.set(id).Trim(s.all.ctx, func() (*chunks.Stream, error) {
		r, err := s.read(s.all.ctx, id)
		if err != nil || r == nil {
			return nil, err
		}
		return cmp.Or(r.Copy, r.Earlier, &Snapshot{}).Stream, nil
	})
	if err != nil {
		s.all.opt.Log.Warn().Err(err).Str("sandbox", id).Msg("unused records of a sandbox were not deleted yet")
	}
}

// copyIfIdle stores the copy of a sandbox that its idle timeout has paused. A request for the sandbox interrupts that.
func (o *operation) copyIfIdle() error {
	now := time.Now()
	lacksCopy := o.r.Copy == nil && o.r.view(now).State == Paused && !o.r.isOverdue(now)
	if !lacksCopy || !o.all.opt.StoreIdle || now.Sub(o.refusedAt) < refusalPause {
		return nil
	}
	ctx, cancel := context.WithCancel(o.all.ctx)
	defer cancel()
	o.all.mu.Lock()
	o.interrupt = cancel
	if o.users > 1 {
		cancel()
	}
	o.all.mu.Unlock()
	select {
	case o.all.idleCopy <- struct{}{}:
		defer func() { <-o.all.idleCopy }()
	case <-ctx.Done():
		return nil
	}
	err := o.storeCopy(ctx)
	if ctx.Err() != nil {
		return nil
	}
	if isRefusal(err) {
		o.refusedAt = now
	}
	return err
}

// rollBack gives up a sandbox's disk, which is unavailable, for its earlier copy. It needs the caller's consent, unless
// the record comes from a backup. It returns errChanged on success, so that the sandbox is opened again.
func (o *opening) rollBack(ctx context.Context, r *record, cause error) error {
	taken := r.Earlier.Taken.UTC().Format(time.RFC3339)
	if !o.fromLastPause && r.Cluster == o.all.opt.Cluster {
		advice := core.Reason(cause) + ". To go back to its files of " + taken + ", connect with from_last_pause=True"
		return &core.Error{Op: "sandbox " + r.ID, Code: core.CodeOf(cause), Msg: advice, Err: errors.Unwrap(cause)}
	}
	r.Copy, r.Earlier, r.Disk = r.Earlier, nil, ""
	r.stop(Standby, "its disk was lost, and it has the files of "+taken, time.Now(), o.all.opt.Retention)
	if err := o.write(ctx, r); err != nil {
		return err
	}
	o.all.opt.Log.Warn().Str("sandbox", r.ID).Str("copy", taken).Msg("a sandbox has gone back to its last stored copy")
	return errChanged
}
