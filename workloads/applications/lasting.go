package applications

// Lasting folders: which paths a release may declare, and which node has them.

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// Limits of Manifest.Lasting.
const (
	MaxLasting     = 20
	MaxLastingPath = 100 // bytes
)

func checkLasting(m *appspec.Manifest) error {
	switch {
	case len(m.Lasting) == 0 && m.LastingNode != "":
		return fmt.Errorf("lasting-node names the node of the lasting folders; add lasting, or leave it out")
	case len(m.Lasting) == 0:
		return nil
	case len(m.Lasting) > MaxLasting:
		return fmt.Errorf("lasting has %d paths, and at most %d are possible", len(m.Lasting), MaxLasting)
	case len(m.Services) == 0:
		return fmt.Errorf("lasting needs at least one service; tasks and actors can keep files in $YR_APP_DATA")
	case slices.ContainsFunc(m.AllOptions(), func(o *appspec.Options) bool { return o.Image != "" }):
		return fmt.Errorf("a container has no lasting folders; remove image or lasting")
	}
	for i, path := range m.Lasting {
		name := strings.TrimSuffix(path, "/")
		if !fs.ValidPath(name) || name == "." || len(path) > MaxLastingPath || strings.ContainsAny(path, ":*\x00") {
			return fmt.Errorf(`lasting has %.100q; write a path inside the project, such as "media" or "data/db.sqlite3", `+
				"with up to %d bytes and without : and *", path, MaxLastingPath)
		}
		if appspec.Overlaps(m.Lasting[:i], path) {
			return fmt.Errorf("lasting has %q and another path that overlaps with it; keep the outer one", path)
		}
	}
	return nil
}

// placeFiles chooses the node of the next release's lasting folders, and warns of files that the release will not find.
func (r *rollout) placeFiles(ctx context.Context) error {
	m, old := &r.next.Manifest, &r.old.Manifest
	if r.next.RollbackOf != 0 { // a rollback changes the code, and leaves the files where they are
		m.LastingNode = ""
		earlier := slices.DeleteFunc(m.Lasting, func(path string) bool { return appspec.Overlaps(old.Lasting, path) })
		m.Lasting = slices.Concat(old.Lasting, earlier)
	}
	if err := checkLasting(m); err != nil {
		return r.id.errorf(yr.ParamInvalid, "%v", err)
	}
	for _, path := range old.Lasting {
		if !slices.ContainsFunc(m.Lasting, func(outer string) bool { return appspec.IsWithin(path, outer) }) {
			r.notef("%s is no longer lasting; its files remain in %s", path, r.old.filesPlace())
		}
	}
	for _, s := range m.Services {
		r.next.UsesAppData = r.next.UsesAppData || strings.Contains(s.Settings.Command, yr.AppDataVariable)
	}
	r.next.Node, r.next.Relocated = cmp.Or(m.LastingNode, r.old.Node), r.old.Relocated
	if r.old.Relocated && r.next.Node != r.old.Node {
		return r.id.errorf(yr.ParamInvalid, "lasting-node is %q, but a restore or a relocation has put the lasting folders on "+
			"node %s; remove lasting-node from [tool.yr], or first run `%s`",
			m.LastingNode, r.old.Node, r.id.relocateCommand(m.LastingNode))
	}
	nodes, err := listNodes(ctx, r.opt.Member)
	if err != nil {
		return err
	}
	r.noteFullCluster(nodes)
	if len(m.Lasting) > 0 {
		return r.chooseNode(ctx, nodes)
	}
	if r.next.UsesAppData && len(nodes) > 1 {
		r.notef("each of the %d nodes has its own $YR_APP_DATA, unless their YR_APPS_DIR is a shared file system, and a "+
			"pool deletes its machines with their files; declare lasting in [tool.yr] to stay on one permanent node", len(nodes))
	}
	return nil
}

func (r *rollout) chooseNode(ctx context.Context, nodes []yr.NodeView) error {
	permanent := permanentNodes(nodes)
	if r.next.Node == "" {
		ready := slices.DeleteFunc(slices.Clone(permanent), func(n yr.NodeView) bool { return !n.State.AcceptsWork() })
		if len(ready) == 0 {
			return r.id.errorf(yr.ResourceConfigError, "lasting folders need a ready node that is in no pool; see `yr nodes`")
		}
		r.next.Node = slices.MaxFunc(r.preferFormerNodes(ctx, ready), func(a, b yr.NodeView) int {
			return cmp.Compare(a.Capacity[yr.CPU], b.Capacity[yr.CPU])
		}).ID
	}
	isUsable := slices.ContainsFunc(permanent, func(n yr.NodeView) bool { return n.ID == r.next.Node })
	switch {
	case !isUsable && r.next.Node != r.old.Node:
		return r.id.errorf(yr.ResourceConfigError,
			"lasting-node is %q, which is absent or a machine of a pool; see `yr nodes`", r.next.Node)
	case !isUsable:
		return r.id.errorf(yr.ResourceConfigError, "its lasting folders are in %s, which is absent or a machine of a pool; "+
			"start that node, use `yr apps restore --to`, or copy the files to a permanent node and run `%s --no-copy`",
			r.next.filesPlace(), r.id.relocateCommand("NODE"))
	case r.old.Node == "":
		r.notef("the lasting folders are in %s, where all parts run", r.next.filesPlace())
	case r.old.Node != r.next.Node:
		r.notef("the application moves to node %s, and yr does not copy its files from %s; `yr apps relocate` would",
			r.next.Node, r.old.filesPlace())
	}
	return nil
}

func (r *release) filesPlace() string {
	return fmt.Sprintf("apps/%s/_applications/%s in the data directory of node %s", r.Tenant, r.Name, r.Node)
}

// addFileVariables tells the workers of a release about their files.
func (r *release) addFileVariables(env map[string]string) {
	if len(r.Manifest.Lasting) > 0 {
		env[yr.LastingVariable], env[yr.LastingNodeVariable] = strings.Join(r.Manifest.Lasting, ":"), string(r.Node)
	} else if r.UsesAppData {
		env[yr.UsesAppDataVariable] = "1"
	}
}
