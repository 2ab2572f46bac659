package language

import (
	"context"
	"io"
	"os"

	"yr/pkg/images"
	"yr/pkg/yr"
)

// ContainerDir is the directory of a container below which yr mounts its own files.
const ContainerDir = "/.yr"

// Contained is a language whose workers can run in an image.
type Contained interface {
	Language

	// OrderContained is like Order, and sets the command. It returns what the command needs mounted, and may take seconds.
	OrderContained(ctx context.Context, image *images.Image, o *Order) ([]yr.Mount, error)
}

// PackagesDir is where a container has the packages that were installed for it.
const PackagesDir = ContainerDir + "/packages"

// Builder runs installers in a worker's image.
type Builder struct {
	Key  string // workers with different keys share no packages
	Code string // identifies the mounted code, to which requirements may refer

	// Run runs a command to its end in a new container, where dir is writable at PackagesDir. The exit status is unknown.
	Run func(ctx context.Context, dir string, command []string, env map[string]string, output io.Writer) error
}

// ContainedInstaller is a language that installs packages for workers in images.
type ContainedInstaller interface {
	// InstallContained returns the directory to mount at PackagesDir, and changes the order to use it. The directory
	// stays while the file has a shared lock.
	InstallContained(ctx context.Context, b Builder, pip []string, o *Order, report func(line string)) (dir string, lock *os.File, err error)
}
