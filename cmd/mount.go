package cmd

import (
	"errors"
	"path/filepath"
	"strings"

	"yr/pkg/yr"
)

// addMount returns the parser of the option --mount.
func addMount(mounts *[]yr.Mount) func(string) error {
	return func(text string) error {
		source, rest, _ := strings.Cut(text, ":")
		target, mode, _ := strings.Cut(rest, ":")
		if !filepath.IsAbs(source) || !filepath.IsAbs(target) || mode != "" && mode != "ro" && mode != "rw" {
			return errors.New("write two absolute paths, as in /srv/data:/data or /srv/results:/out:rw")
		}
		*mounts = append(*mounts, yr.Mount{Source: source, Target: target, Writable: mode == "rw"})
		return nil
	}
}
