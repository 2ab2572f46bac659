package cli

import (
	"context"
	"os"
	"path/filepath"
	"slices"

	"yr/gateway/client"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Code is the local code and the dependencies of a job or a function.
type Code struct {
	Source       string   // a folder or a zip, or the URI of a package; empty: none
	Exclude      []string // patterns of files to leave out, as in .gitignore
	Omitted      []string // paths of further files to leave out
	Pip          []string // requirements
	Requirements []string // paths of requirements files

	packed func(zip []byte) // receives the uploaded zip; may be nil
}

// Upload brings the code to the cluster, and returns working_dir and pip for its workers.
func (code Code) Upload(ctx context.Context, c *client.Client, tenant yr.Tenant, out *Output) (uri string, pip []string, err error) {
	pip, err = packages.ReadRequirements(code.Source, code.Requirements...)
	if pip = slices.Concat(code.Pip, pip); err != nil || code.Source == "" || packages.IsURI(code.Source) {
		return code.Source, pip, err
	}
	packed, err := code.pack()
	if err != nil {
		return "", nil, err
	}
	warnOfUpload(packed, out)
	zip := packed.Zip
	if code.packed != nil {
		code.packed(zip)
	}
	out.Debugf("%s is %s, %s", code.Source, packages.URIOf(zip), size(uint64(len(zip))))
	uri, err = c.Upload(ctx, tenant, zip)
	return uri, pip, err
}

// warnOfUpload names the uploaded files that git ignores.
func warnOfUpload(packed packages.Packed, out *Output) {
	named := packages.MostNamed
	if out.Verbose {
		named = packages.MaxFiles
	}
	if warning := packed.Warning(named); warning != "" {
		out.Warnf("%s", warning)
	}
}

func (code Code) pack() (none packages.Packed, _ error) {
	const op = "upload code"
	info, err := os.Stat(code.Source)
	switch {
	case err != nil:
		return none, yr.E(op, yr.ParamInvalid, "%v; name a folder or a zip of this machine, or file:///path for one that every node has", err)
	case info.IsDir():
		return packages.Tree{Folder: code.Source, Exclude: code.Exclude, Omitted: code.Omitted}.Pack()
	case !info.Mode().IsRegular() || info.Size() > packages.MaxBytes:
		return none, yr.E(op, yr.ParamInvalid, "%q is no zip of up to %d MiB; leave data out of it", code.Source, packages.MaxBytes>>20)
	}
	zip, err := os.ReadFile(code.Source)
	if err != nil {
		return none, yr.Wrap(op, yr.ParamInvalid, err)
	}
	return packages.Filter(zip, code.Exclude...)
}

// relativePath returns the path of a file relative to a folder, if the folder contains the file.
func relativePath(folder, file string) (string, bool) {
	top, _ := filepath.Abs(folder)
	full, _ := filepath.Abs(file)
	name, err := filepath.Rel(top, full)
	return name, folder != "" && err == nil && filepath.IsLocal(name)
}
