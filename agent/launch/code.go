package launch

// Gives a worker the jars, classes, libraries, modules or executable that its program has uploaded.

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"yr/agent/launch/codecopy"
	"yr/agent/launch/language"
	"yr/pkg/code"
	"yr/pkg/edition"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

const (
	loadCode  = "load the program's code"
	copiesDir = language.ContainerDir + "/parts"
)

// followCode sets the Replacements of a plain worker. An original with the uploaded content is preferred, because code
// may read files that lie beside it.
func (l *Launcher) followCode(ctx context.Context, w *worker, want *RuntimeEnv) error {
	parts, exact := partsFor(&w.spec, want), needsExactCode(&w.spec)
	if len(parts) == 0 {
		return nil
	}
	copies, err := l.unpackCode(ctx, w, parts)
	var used []codecopy.Copy
	if err == nil {
		err = yr.Wrap(loadCode, yr.UserCodeLoad, w.account.do(func() error {
			used = l.comparer.Needed(copies, exact)
			return cmp.Or(codecopy.Check(used, false), codecopy.CheckSearchOrder(used, copies))
		}))
	}
	if err != nil && !exact && slices.ContainsFunc(parts, existsHere) {
		l.tellWaiting(w, fmt.Sprintf("%v. This node's own files are loaded instead. %s", err, edition.CodeFollows.Advice()))
		return nil
	}
	setReplacements(&w.spec, used, copies)
	return err
}

// followCodeContained sets the Replacements of a contained worker, and returns the mounts of the copies.
func (l *Launcher) followCodeContained(ctx context.Context, w *worker, want *RuntimeEnv) (mounts []yr.Mount, _ error) {
	if !needsExactCode(&w.spec) { // the image may have its own build at the program's paths
		return nil, nil
	}
	copies, err := l.unpackCode(ctx, w, partsFor(&w.spec, want))
	if err := cmp.Or(err, yr.Wrap(loadCode, yr.UserCodeLoad, codecopy.Check(copies, true))); err != nil {
		return nil, err
	}
	for i, each := range copies {
		mount := yr.Mount{Source: each.Dir, Target: filepath.Join(copiesDir, filepath.Base(each.URI))}
		if !slices.Contains(mounts, mount) {
			mounts = append(mounts, mount)
		}
		copies[i].Dir = mount.Target
	}
	setReplacements(&w.spec, copies, copies)
	return mounts, nil
}

func setReplacements(spec *Spec, used, all []codecopy.Copy) {
	spec.Replacements = codecopy.Replacements(used, all)
	if spec.Language == code.Python { // Its worker would put a missing code path first.
		for path, copies := range spec.Replacements.Paths {
			spec.Replacements.Paths[path] = append(copies, path)
		}
	}
}

// needsExactCode holds for Go in every edition, because no released program has uploaded an executable.
func needsExactCode(spec *Spec) bool {
	return spec.Language == code.Go || edition.Edition(spec.Env[edition.Variable]).Has(edition.CodeFollows)
}

// partsFor returns the parts that a worker loads. The code path of a registered function is the node's own.
func partsFor(spec *Spec, want *RuntimeEnv) (parts []code.Part) {
	for _, part := range want.Code {
		if part.Language == spec.Language && !slices.Contains(spec.CodePaths, part.Path) {
			parts = append(parts, part)
		}
	}
	return parts
}

func existsHere(part code.Part) bool {
	_, err := os.Stat(part.Path)
	return err == nil
}

func (l *Launcher) unpackCode(ctx context.Context, w *worker, parts []code.Part) (copies []codecopy.Copy, _ error) {
	for _, part := range parts {
		if !packages.NamedByDigest(part.URI) || !filepath.IsLocal("./"+part.Name) {
			return nil, yr.E(loadCode, yr.ParamInvalid, "%.200q in %.200q is no file of an upload; "+
				"leave \"code\" out of runtime_env, because the SDK sets it", part.Name, part.URI)
		}
		dir, err := l.codeSource(ctx, w, part.URI)
		if err != nil {
			return nil, yr.Wrap(loadCode+" "+cmp.Or(part.File, part.Path), yr.CodeOf(err), err)
		}
		copies = append(copies, codecopy.Copy{Part: part, Dir: dir})
	}
	return copies, nil
}
