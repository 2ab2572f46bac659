package applications

// Adds the lasting folders of all applications to a backup.

import (
	"context"
	"io"
	"path/filepath"
	"slices"
	"time"

	"yr/pkg/backupset"
	"yr/pkg/filetree"
	"yr/pkg/yr"
)

// lastingFolders says where the folders of an application are.
type lastingFolders struct {
	ID
	node  yr.Node
	paths []string
}

func (s store) lastingFolders(ctx context.Context) (all []lastingFolders, _ error) {
	heads, err := list[head](ctx, s, headsPrefix)
	for _, h := range heads {
		_, current, err := s.current(ctx, h.ID)
		if err != nil {
			return nil, err
		}
		if len(current.Manifest.Lasting) > 0 {
			all = append(all, lastingFolders{h.ID, current.Node, current.Manifest.Lasting})
		}
	}
	return all, err
}

// registeredFolders is like store.lastingFolders, from this node's copy of the services. It needs no masters.
func registeredFolders(services []*yr.Function) (all []lastingFolders) {
	for _, f := range services {
		u, _ := yr.ParseURN(f.URN)
		id, node := ID{Tenant: u.Tenant, Name: f.Application}, yr.Node(f.Environment[yr.LastingNodeVariable])
		if id.Name != "" && node != "" && !slices.ContainsFunc(all, func(l lastingFolders) bool { return l.ID == id }) {
			all = append(all, lastingFolders{id, node, filepath.SplitList(f.Environment[yr.LastingVariable])})
		}
	}
	return all
}

// Backup stores the chunks that base lacks, and returns their index. That also has the failures of single applications.
// With local, it works without a majority of the masters.
func (f *Folders) Backup(ctx context.Context, base backupset.Base, local bool, put backupset.PutChunk) (backupset.Index, error) {
	index := backupset.Index{Folder: base.Folder}
	all, err := registeredFolders(f.Registry.All()), error(nil)
	if !local {
		all, err = store{f.Member.Records}.lastingFolders(ctx)
	}
	if err != nil || len(all) == 0 {
		return index, err
	}
	keys, err := f.Keys(ctx)
	if err != nil {
		return index, err
	}
	present := map[string]bool{}
	for _, name := range base.Stored {
		present[name] = true
	}
	split := func(segment io.Reader) ([]string, error) { return keys[0].Split(segment, present, put) }
	for _, l := range all {
		a, begun := base.Find(l.Tenant, l.Name), time.Now().UTC()
		if !slices.ContainsFunc(keys, func(k backupset.Key) bool { return k.ID() == a.Key }) {
			a = backupset.Application{Key: keys[0].ID()} // there is no earlier copy, or another cluster made it
		}
		copied, err := f.copyFrom(ctx, l.node, l.ID, sendRequest{Paths: l.sourcePaths(), Salt: keys[0].ID()}, a.Known(), split)
		if err == nil {
			a = backupset.Application{Taken: begun, Key: keys[0].ID(), Copy: copied}
		} else {
			a.Failure = yr.Reason(err)
			if ctx.Err() != nil {
				a.Failure = "the time for the backup ran out; the next one continues"
			}
			if len(filetree.IDs(copied.Segments)) > 0 {
				a.Partial = copied.Segments
			}
		}
		a.Tenant, a.Name, a.Node = l.Tenant, l.Name, l.node
		index.Applications = append(index.Applications, a)
	}
	return index, nil
}

// sourcePaths puts single files first. They are mostly databases, whose rows should name no upload that the copy lacks.
func (l lastingFolders) sourcePaths() []string {
	var files, folders []string
	for _, path := range l.paths {
		if filepath.Ext(path) != "" {
			files = append(files, filepath.Join(l.Name, path))
		} else {
			folders = append(folders, filepath.Join(l.Name, path))
		}
	}
	return append(files, folders...)
}
