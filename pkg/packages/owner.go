package packages

// Workers write beside their code, so a copy has an owner.

import (
	"errors"
	"os"
	"path/filepath"

	"yr/pkg/yr"
)

const (
	// TenantsFolder in Options.Dir is for the folders that Owner.Dir names.
	TenantsFolder = "tenants"

	ownerFile = "owner" // inside a copy: Owner.Tenant
	filesLink = "files" // inside a copy: leads to the parent of codeFolder, if that is in Owner.Dir
)

// Owner says who shares a copy. The zero value means all workers that have no other.
type Owner struct {
	Tenant yr.Tenant
	Job    string

	// Dir is a folder that the tenant can write. If it is set, the unpacked files move there after a call of Give. The
	// rest of the copy stays where the tenant cannot change it.
	Dir  string
	Give func(dir string) error
	// Do runs a function with the tenant's rights to files; nil: with the node's.
	Do func(func() error) error
}

// codeDir returns the folder with the files of the owner's copy.
func (o Owner) codeDir(folder string) string {
	if o.Dir != "" {
		folder = filepath.Join(o.Dir, filepath.Base(folder))
	}
	return filepath.Join(folder, codeFolder)
}

// filesParent returns the folder that has the codeFolder of an existing copy.
func filesParent(folder string) string {
	target, _ := os.Readlink(filepath.Join(folder, filesLink))
	return filepath.Join(folder, target)
}

// open opens a file that the owner has named.
func (o Owner) open(path string) (file *os.File, err error) {
	if o.Do == nil {
		return os.Open(path)
	}
	err = o.Do(func() (err error) {
		file, err = os.Open(path)
		return err
	})
	return file, err
}

// take makes the copy in fresh, which will be renamed to folder, the owner's.
func (o Owner) take(fresh, folder string) error {
	if o.Tenant == "" {
		return nil
	}
	if err := os.WriteFile(filepath.Join(fresh, ownerFile), []byte(o.Tenant), 0o600); err != nil || o.Dir == "" {
		return err
	}
	files, target := filepath.Join(fresh, filesLink), filepath.Dir(o.codeDir(folder))
	link, err := filepath.Rel(folder, target)
	err = errors.Join(err, os.Mkdir(files, 0o700), os.Rename(filepath.Join(fresh, codeFolder), filepath.Join(files, codeFolder)))
	if err := errors.Join(err, o.Give(files), os.RemoveAll(target)); err != nil {
		return err
	}
	return errors.Join(os.Rename(files, target), os.Symlink(link, files))
}

// ownerOf returns the tenant of a copy, or "".
func ownerOf(folder string) yr.Tenant {
	name, _ := os.ReadFile(filepath.Join(folder, ownerFile))
	return yr.Tenant(name)
}

// RemoveCopies deletes a tenant's copies on this node, and those without an owner that only this tenant has used.
func (s *Store) RemoveCopies(tenant yr.Tenant) (err error) {
	entries, _ := os.ReadDir(s.opt.Dir) // it does not exist before the first copy
	for _, e := range entries {
		folder := filepath.Join(s.opt.Dir, e.Name())
		hadPermit := os.Remove(permitFile(folder, tenant)) == nil
		others, _ := filepath.Glob(filepath.Join(folder, permitPrefix+"*"))
		if ownerOf(folder) == tenant || hadPermit && len(others) == 0 {
			err = errors.Join(err, s.removeIf(folder, func() bool { return true }))
		}
	}
	return err
}
