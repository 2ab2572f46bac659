package secondlevel

// The parts of an upload that a crash has interrupted stay in the bucket, unlisted and paid for, until the upload is aborted.

import (
	"context"
	"time"

	"github.com/minio/minio-go/v7"

	"yr/pkg/retry"
)

// sweepUploadsEvery is also how long an upload may go without a new part. So an interrupted one is gone within twice that.
const sweepUploadsEvery = 2 * time.Minute

// abortStalledUploads aborts the uploads in the area that have as many parts as at the last sweep, and returns the others'
// numbers of parts by their IDs. It compares no times, since the store's clock may differ from this node's.
func (b *bucket) abortStalledUploads(ctx context.Context, last map[string]int) (map[string]int, error) {
	now := map[string]int{}
	for page := (minio.ListMultipartUploadsResult{IsTruncated: true}); page.IsTruncated; {
		var err error
		if page, err = b.core.ListMultipartUploads(ctx, b.name, b.area, page.NextKeyMarker, page.NextUploadIDMarker, "", 0); err != nil {
			return last, b.failed(err)
		}
		for _, upload := range page.Uploads {
			parts, err := b.countParts(ctx, upload)
			if err != nil {
				continue // it has just ended, or the next sweep sees it
			}
			if before, seen := last[upload.UploadID]; !seen || parts != before || b.core.AbortMultipartUpload(ctx, b.name, upload.Key, upload.UploadID) != nil {
				now[upload.UploadID] = parts
			}
		}
	}
	return now, nil
}

func (b *bucket) countParts(ctx context.Context, upload minio.ObjectMultipartInfo) (count int, err error) {
	for page := (minio.ListObjectPartsResult{IsTruncated: true}); page.IsTruncated && err == nil; count += len(page.ObjectParts) {
		page, err = b.core.ListObjectParts(ctx, b.name, upload.Key, upload.UploadID, page.NextPartNumberMarker, 0)
	}
	return count, err
}

// sweepUploads runs until ctx ends.
func (c *Configured) sweepUploads(ctx context.Context) {
	var parts map[string]int
	for again := true; again; again = retry.Sleep(ctx, sweepUploadsEvery) {
		s, _ := c.gate.pass()
		if b, claimed := s.(*bucket); claimed {
			ctx, cancel := context.WithTimeout(ctx, sweepUploadsEvery)
			parts, _ = b.abortStalledUploads(ctx, parts) // the credentials may not allow it
			cancel()
		}
	}
}
