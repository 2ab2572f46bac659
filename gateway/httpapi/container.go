package httpapi

// Requests from contained workers. The tasks and actors that they declare run in containers too.

import (
	"cmp"
	"context"
	"encoding/json"

	"yr/pkg/yr"
)

// Container describes the contained worker that has made a request.
type Container struct {
	Worker  yr.ID
	Tenant  yr.Tenant
	Image   string
	Options yr.Container
}

type containerKey struct{}

// WithContainer marks a request as made by a contained worker.
func WithContainer(ctx context.Context, c Container) context.Context {
	return context.WithValue(ctx, containerKey{}, c)
}

// CallerContainer returns the container from which a request comes, if there is one.
func CallerContainer(ctx context.Context) (Container, bool) {
	c, ok := ctx.Value(containerKey{}).(Container)
	return c, ok
}

// InheritContainer adds the caller's container, if it has one, to a runtime_env. It returns the resulting image.
func InheritContainer(ctx context.Context, env map[string]any) (image string, err error) {
	var requested struct {
		Image     string
		Container *yr.Container
	}
	text, err := json.Marshal(env)
	if err := cmp.Or(err, json.Unmarshal(text, &requested)); err != nil {
		return "", yr.Wrap("runtime_env", yr.ParamInvalid, err)
	}
	caller, contained := CallerContainer(ctx)
	if contained {
		env["container"], err = caller.Options.ForChild(requested.Container)
	}
	return cmp.Or(requested.Image, caller.Image), err
}
