package language

import (
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"yr/pkg/images"
	"yr/pkg/yr"
)

// ContainerDir is the directory of a container below which yr mounts its own files.
const ContainerDir = "/.yr"

// Container describes the container of a starting worker. The paths in Spec are paths inside the container, and a
// language must not look them up on the node.
type Container struct {
	Spec   *Spec
	Image  *images.Image
	Mounts []yr.Mount
}

// Contained is a language whose workers can run in an image.
type Contained interface {
	Language

	// OrderContained is like Order, and sets the command. It returns what the command needs mounted, and may take seconds.
	OrderContained(ctx context.Context, c *Container, o *Order) ([]yr.Mount, error)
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

// SetHandler makes the function's handler the command. The runtime searches the code paths for it, and then the image's PATH.
func (c *Container) SetHandler(o *Order) {
	o.Command, o.Env["PATH"] = strings.Fields(c.Spec.Handler), strings.Join(append(slices.Clone(o.Paths), o.Env["PATH"]), ":")
}
