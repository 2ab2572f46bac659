package language

import (
	"context"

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
