package applications

// Moves an application with lasting folders to another node. See DESIGN.md.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"yr/pkg/functions"
	core "yr/pkg/yr"
	"yr/workloads/appspec"
)

// Relocate moves an application and its working directory. After an error the application runs where it ran before,
// unless the error says that this is unknown.
func (a *Applications) Relocate(ctx context.Context, id ID, req appspec.Relocation) (out appspec.Relocated, _ error) {
	if a.opt.Folders == nil {
		return out, id.errorf(core.ParamInvalid, "this node keeps no files; ask another one")
	}
	if require := a.opt.Member.Require; require != nil {
		if err := require("`yr apps relocate`", foldersRelease); err != nil {
			return out, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, appspec.RelocationTimeout)
	defer cancel()
	held, err := a.tryLock(ctx, id, func(ctx context.Context, c *change) (err error) {
		out, err = c.relocate(ctx, req)
		return err
	})
	if err == nil && !held {
		err = id.errorf(core.AlreadyRunning, "a release or another relocation is in progress; try again later")
	}
	return out, err
}

func (c *change) relocate(ctx context.Context, req appspec.Relocation) (appspec.Relocated, error) {
	_, current, err := c.store.current(ctx, c.id)
	out := appspec.Relocated{From: current.Node, To: req.To, Notes: []string{}}
	switch {
	case err != nil:
		return out, err
	case current.Number == 0:
		return out, c.id.notFound()
	case current.Node == "" || len(current.Manifest.Lasting) == 0 && !req.NoCopy:
		return out, c.id.errorf(core.ParamInvalid, "it has no lasting folders, so it runs on any node; `yr drain` moves its workers")
	case current.Node == req.To:
		return out, nil
	}
	replaced, err := c.moveFiles(ctx, current, req)
	if err != nil {
		_ = c.recover() // on failure, a master deletes the intent
		return out, c.id.errorf(codeOf(err), "it stays on node %s: %s", current.Node, core.Reason(err))
	}
	if err := c.bind(req.To); err != nil {
		return out, fmt.Errorf("%w; `yr apps show %s` says which node has the folders", err, c.id.Name)
	}
	if replaced != "" {
		out.Notes = append(out.Notes,
			fmt.Sprintf("node %s had other files of the application, which are now in %s", req.To, replaced))
	}
	if !req.NoCopy {
		place := current.filesPlace()
		if old, err := c.opt.Folders.ask(c.term, current.Node, c.id, folderRequest{Retire: true}); err == nil {
			place = fmt.Sprintf("%s on node %s", old.Aside, current.Node)
		}
		out.Notes = append(out.Notes, "the old copy is in "+place+"; delete it when you no longer need it")
	}
	if named := current.Manifest.LastingNode; named != "" && named != req.To {
		out.Notes = append(out.Notes, "remove lasting-node from [tool.yr] before the next release")
	}
	return out, nil
}

// moveFiles returns when the target has the files, and no worker runs. replaced has the target's former files, if any.
func (c *change) moveFiles(ctx context.Context, current *release, req appspec.Relocation) (replaced string, _ error) {
	folders := c.opt.Folders
	_, err := folders.locate(ctx, current.Node)
	sourceIsDown := errors.Is(err, core.InstanceNotFound)
	if sourceIsDown && !req.NoCopy {
		return "", c.id.errorf(core.ResourceConfigError,
			"that node is down or absent; start it, use `yr apps restore --to`, or copy the files yourself and add --no-copy")
	}
	if err := c.checkTarget(ctx, *current, req.To); err != nil {
		return "", err
	}
	if err := c.write(ctx, put(c.id.key(intentsPrefix), intent{ID: c.id, Relocating: true})); err != nil {
		return "", err
	}
	if !req.NoCopy {
		fetched, err := folders.ask(ctx, req.To, c.id, folderRequest{Fetch: current.Node})
		return fetched.Aside, err
	}
	if _, err = folders.ask(ctx, req.To, c.id, folderRequest{Check: true}); err == nil && !sourceIsDown {
		_, err = folders.ask(ctx, current.Node, c.id, folderRequest{Hold: true})
	}
	return "", err
}

// checkTarget loads the services on a node, which also installs their packages before the application is stopped.
func (c *change) checkTarget(ctx context.Context, trial release, node core.Node) error {
	nodes, err := listNodes(ctx, c.opt.Member)
	if err != nil {
		return err
	}
	nodes = permanentNodes(nodes)
	at := slices.IndexFunc(nodes, func(n core.NodeView) bool { return n.ID == node && n.State.AcceptsWork() })
	if at < 0 {
		return c.id.errorf(core.ResourceConfigError, "node %q is absent, not ready or a machine of a pool; see `yr nodes`", node)
	}
	secrets, err := c.store.snapshot(ctx, c.id.Tenant, trial.Snapshot)
	if err != nil {
		return err
	}
	trial.Node, trial.Number = node, trial.Number+1 // Placement keeps the current release's workers on its node
	for _, f := range trial.functions(checkSequence) {
		if !couldHoldService(nodes[at], f) {
			return c.id.errorf(core.ResourceConfigError, "node %s is too small for service %s", node, serviceName(f))
		}
		if err := c.inspect(ctx, f); err != nil {
			return c.id.errorf(codeOf(err), "service %s does not load on node %s: %s", serviceName(f), node,
				functions.WithProjectNames(redact(err.Error(), secrets)))
		}
	}
	return nil
}

// bind makes a node that of the current release, and ends a relocation.
func (c *change) bind(node core.Node) error {
	at, err := c.store.get(c.term, c.id.key(headsPrefix), new(head))
	if err != nil {
		return err
	}
	_, current, err := c.store.current(c.term, c.id)
	if err != nil || current.Number == 0 || current.Node == node {
		return err
	}
	c.opt.Registry.CatchUp(c.term, at)
	current.Node, current.Relocated = node, true
	var services []*core.Function
	for _, s := range current.Manifest.Services { // the registered ones have their ports and interfaces
		if registered := c.opt.Registry.Get(c.id.urn(s.Name)); registered != nil {
			f := *registered
			f.Environment = merged(f.Environment, nil)
			current.addFileVariables(f.Environment)
			services = append(services, &f)
		}
	}
	return c.commit(c.term, services, services, put(c.id.releaseKey(current.Number), current), deletion(c.id.key(intentsPrefix)))
}

// createFolders creates the working directory of a release that is the first with lasting folders on its node. From
// then on a missing directory means lost files, even if no worker of this release found room.
func (r *rollout) createFolders(ctx context.Context) {
	isFirst := len(r.old.Manifest.Lasting) == 0 || r.old.Node != r.next.Node
	if isFirst && len(r.next.Manifest.Lasting) > 0 && r.opt.Folders != nil {
		_, _ = r.opt.Folders.ask(ctx, r.next.Node, r.id, folderRequest{Create: true}) // or the first worker creates it
	}
}

// preferFormerNodes returns the nodes that have files from before the application's removal, or all if none has.
func (r *rollout) preferFormerNodes(ctx context.Context, nodes []core.NodeView) []core.NodeView {
	if r.old.Number > 0 || r.opt.Folders == nil {
		return nodes
	}
	former := slices.DeleteFunc(slices.Clone(nodes), func(n core.NodeView) bool {
		_, err := r.opt.Folders.call(ctx, n.Address, r.id, folderRequest{Check: true})
		return err != nil
	})
	if len(former) == 0 {
		return nodes
	}
	return former
}

// relocateCommand returns the command that moves the application to a node.
func (id ID) relocateCommand(node core.Node) string {
	command := fmt.Sprintf("yr apps relocate %s --to %s", id.Name, node)
	if id.Tenant != core.DefaultTenant {
		command += " --tenant " + string(id.Tenant)
	}
	return command
}
