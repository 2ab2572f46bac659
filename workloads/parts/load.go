package parts

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"yr/pkg/images"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/appspec"
	"yr/workloads/pool"
)

// importTimeout bounds the import of a release's modules. The installation of packages does not count.
const importTimeout = 5 * time.Minute

// Load imports a release's modules in a worker, and returns what they declare. It stores nothing.
func Load(ctx context.Context, workers *pool.Workers, s Source) (Description, error) {
	if len(s.Entries)+len(s.Schedules) == 0 {
		return Description{}, nil
	}
	s.Sequence = 0
	d, err := s.describe(ctx, workers)
	if err != nil {
		return d, err
	}
	for i := range d.Tasks {
		if err := s.checkOwnEnvironment(ctx, workers, d.Tasks[i].Entry, &d.Tasks[i].Options); err != nil {
			return d, err
		}
	}
	for i := range d.Actors {
		if err := s.checkOwnEnvironment(ctx, workers, d.Actors[i].Entry, &d.Actors[i].Options); err != nil {
			return d, err
		}
	}
	errs := []error{s.TaskRelease(d).Check(time.Now())}
	for _, t := range s.ActorTypes(d) {
		errs = append(errs, t.Check())
	}
	return d, errors.Join(errs...)
}

// checkOwnEnvironment loads a part again if it has its own image or variables, and pins that image.
func (s *Source) checkOwnEnvironment(ctx context.Context, workers *pool.Workers, entry string, o *appspec.Options) (err error) {
	if o.Image == "" && len(o.Env) == 0 {
		return nil
	}
	if o.Image != "" {
		if o.Image, err = images.Pin(ctx, o.Image); err != nil {
			return err
		}
	}
	own := *s
	own.Defaults, own.Entries, own.Schedules = s.complete(*o, Description{}), []appspec.Entry{{Name: entry}}, nil
	_, err = own.describe(ctx, workers)
	return err
}

// WorkerSpec returns the environment of a worker that belongs to no part. The caller adds the class.
func (s *Source) WorkerSpec(d Description) pool.Spec {
	o := s.complete(appspec.Options{}, d)
	return pool.Spec{Tenant: s.Tenant, Env: o.Env, Options: yr.InvokeOptions{
		Memory: o.Memory, CustomResources: o.Resources, Runtime: s.Runtime, RuntimeEnv: s.runtimeEnv(o.Image),
		Grace: time.Second, Account: "application " + s.Application,
	}}
}

// describe runs sdk/python/yr/_workloads/releases/loader.py.
func (s *Source) describe(ctx context.Context, workers *pool.Workers) (d Description, _ error) {
	const op = "load the code"
	request, err := json.Marshal(map[string]any{"entries": s.Entries, "schedules": s.Schedules})
	if err != nil {
		return d, core.Wrap(op, core.ParamInvalid, err)
	}
	spec := s.WorkerSpec(d)
	spec.Language, spec.Module, spec.Class = yr.Python, "yr._release.loader", "Loader"
	w, err := workers.StartTrial(ctx, spec)
	if err != nil {
		return d, err
	}
	defer w.Stop(context.WithoutCancel(ctx))
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	ref := w.Call(context.WithoutCancel(ctx), "describe", string(request))
	defer ref.Release()
	text, err := yr.Get[string](ctx, ref)
	if err != nil && ctx.Err() != nil {
		return d, core.E(op, core.UserCodeLoad, "the imports did not end within %v; see `yr logs %s`", importTimeout, w.ID())
	}
	var response struct {
		Description
		Error string `json:"error"`
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), &response)
	}
	if err != nil {
		return d, core.E(op, core.UserCodeLoad, "%s; see `yr logs %s`", core.Reason(err), w.ID())
	}
	if response.Error != "" {
		return d, core.E(op, core.UserCodeLoad, "%s", response.Error)
	}
	return response.Description, nil
}
