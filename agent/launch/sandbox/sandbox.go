// Package sandbox makes the workers that serve sandboxes. Such a worker is the yr binary, mounted into any image.
package sandbox

import (
	"context"
	"encoding/json"
	"slices"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Sandbox is a language.Contained.
type Sandbox struct {
	Binary string // the path of yr
}

// Name implements language.Language.
func (Sandbox) Name() string { return yr.SandboxLanguage }

// Open implements language.Language.
func (Sandbox) Open(language.Host) {}

// Order implements language.Language.
func (Sandbox) Order(*language.Spec, *language.Order) error {
	return yr.E("sandbox", yr.ParamInvalid, "it runs only in a container; name an image")
}

// OrderContained implements language.Contained. The unchanged image is mounted too, for snapshots to compare with.
func (s Sandbox) OrderContained(_ context.Context, c *language.Container, o *language.Order) ([]yr.Mount, error) {
	const program, original = language.ContainerDir + "/" + yr.SandboxProgram, language.ContainerDir + "/image"
	image := c.Image
	entrypoint, err := json.Marshal(slices.Concat(image.Config.Entrypoint, image.Config.Cmd))
	o.Command = []string{program, original, image.Digest, string(entrypoint)}
	return []yr.Mount{{Source: s.Binary, Target: program}, {Source: image.Root(), Target: original}}, err
}
