package backup

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/backupset"
	"yr/pkg/config"
	"yr/pkg/filetree"
)

// backupOf writes a backup of one application, with a segment for each content. It calls last before the index.
func backupOf(last func(backupset.Base) error, contents ...string) backupset.Write {
	return func(ctx context.Context, w io.Writer, base backupset.Base) error {
		lasting := func(_ context.Context, put backupset.PutChunk) (backupset.Index, error) {
			shop, present := backupset.Application{Name: "shop", Taken: time.Now()}, map[string]bool{}
			for _, name := range base.Stored {
				present[name] = true
			}
			for _, content := range contents {
				names, err := backupset.Key("key").Split(strings.NewReader(content), present, put)
				if err != nil {
					return backupset.Index{}, err
				}
				shop.Segments = append(shop.Segments, filetree.Segment{ID: content, Names: names})
			}
			return backupset.Index{Folder: base.Folder, Applications: []backupset.Application{shop}}, last(base)
		}
		a := &archiveWriter{tar: tar.NewWriter(w), sum: newChecksum()}
		return errors.Join(a.addText(formatEntry, ""), a.addText(recordsEntry, strings.Repeat("x", 5000)),
			a.addLasting(ctx, &Source{Lasting: lasting}), a.tar.Close())
	}
}

func TestASetKeepsExactlyTheChunksOfItsBackups(t *testing.T) {
	server := httptest.NewServer(&multipartStore{objects: map[string][]byte{}, uploads: map[string][]byte{}})
	defer server.Close()
	bucket, err := NewBucket(config.Bucket{Endpoint: server.Listener.Addr().String(), Name: "bucket", AccessKey: "a", SecretKey: "s", Region: "r"})
	require.NoError(t, err)
	defer bucket.Close()
	for name, storage := range map[string]backupset.Storage{"directory": backupset.Directory(t.TempDir()), "bucket": bucket} {
		t.Run(name, func(t *testing.T) {
			ctx, leads := t.Context(), true
			set := backupset.Set{Storage: storage, Name: "c", IsWriter: func() bool { return leads }}
			add := func(second int64, last func(backupset.Base) error, contents ...string) error {
				_, err := set.Add(ctx, time.Unix(second, 0), backupOf(last, contents...))
				return err
			}
			var previous backupset.Application
			note := func(b backupset.Base) error { previous = b.Find("", "shop"); return nil }
			pruned := func() []string {
				require.NoError(t, set.Prune(ctx))
				names, err := storage.List(ctx, "lasting-c/")
				require.NoError(t, err)
				return names
			}
			require.NoError(t, storage.PutBytes(ctx, "notes", []byte("no backup")))
			require.NoError(t, add(1, note, "kept", "deleted"))
			require.NoError(t, add(2, note, "kept", "new"))
			require.Equal(t, []string{"kept", "deleted"}, filetree.IDs(previous.Segments))
			require.ErrorContains(t, add(3, func(backupset.Base) error { return errors.New("no majority") }, "stray"), "no majority")
			require.Len(t, pruned(), 3)

			first, err := storage.Open(ctx, set.Archive(time.Unix(1, 0)))
			require.NoError(t, err)
			archive, err := io.ReadAll(first)
			require.NoError(t, errors.Join(err, first.Close(), storage.Remove(ctx, set.Archive(time.Unix(1, 0)))))
			require.NoError(t, storage.PutBytes(ctx, "monthly", archive))
			require.Len(t, pruned(), 3, "a renamed backup keeps its chunks")
			require.NoError(t, storage.PutBytes(ctx, "monthly", archive[:3000]))
			require.ErrorContains(t, set.Prune(ctx), "until monthly can be read")
			require.NoError(t, storage.Remove(ctx, "monthly"))
			leads = false
			require.ErrorContains(t, set.Prune(ctx), "another master")
			leads = true
			require.Len(t, pruned(), 2)

			lose := func(backupset.Base) error { return storage.Remove(ctx, "lasting-c/"+previous.Segments[0].Names[0]) }
			require.ErrorContains(t, add(4, lose, "kept", "new"), "were deleted")
			require.NoError(t, add(5, note, "kept", "new"))
			require.Equal(t, []string{"new"}, filetree.IDs(previous.Known()), "a segment with a missing chunk is read again")
			require.Zero(t, previous.Taken)
			require.Len(t, pruned(), 2)
		})
	}
}
