package pool

// The packages of a starting worker: the pins of its release, and the progress of their installation.

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"yr/pkg/packages"
	"yr/pkg/pins"
	"yr/pkg/retry"
	core "yr/pkg/yr"
)

// addPins gives s a new runtime_env, whose requirements include the pins of its release.
func (ws *Workers) addPins(ctx context.Context, s *Spec) error {
	id, env := cmp.Or(s.Env[pins.Variable], s.Options.EnvVars[pins.Variable]), s.Options.RuntimeEnv
	if id == "" || env["pip"] == nil || ws.opt.Secrets == nil {
		return nil
	}
	stored, err := ws.opt.Secrets(ctx, cmp.Or(s.Tenant, core.DefaultTenant), id)
	if err != nil {
		return err
	}
	var pip []string
	text, _ := json.Marshal(env["pip"]) // a list of strings, or of values that were decoded from JSON
	if err := json.Unmarshal(text, &pip); err != nil {
		return core.Wrap("read the requirements", core.ParamInvalid, err)
	}
	image, _ := env["image"].(string)
	for pin := range strings.Lines(stored[pins.Key(image, core.WithoutImageGuard(pip))]) {
		pip = append(pip, packages.Constraint+strings.TrimSpace(pin))
	}
	s.Options.RuntimeEnv = maps.Clone(env)
	s.Options.RuntimeEnv["pip"] = pip
	s.Args = slices.Clone(s.Args)
	for i, arg := range s.Args {
		if reflect.DeepEqual(arg, env) { // a service's host passes this copy on to the functions that it calls
			s.Args[i] = s.Options.RuntimeEnv
		}
	}
	return nil
}

const progressInterval = 250 * time.Millisecond

type progressKey struct{}

// WithProgress makes Launch call report several times a second with the installer's latest line, which may be empty.
func WithProgress(ctx context.Context, report func(line string)) context.Context {
	return context.WithValue(ctx, progressKey{}, report)
}

// followProgress asks a supervisor what a starting worker waits for, until stop is called.
func (ws *Workers) followProgress(ctx context.Context, address string, s *Spec) (stop func()) {
	report, ok := ctx.Value(progressKey{}).(func(string))
	if !ok {
		return func() {}
	}
	s.Job = cmp.Or(s.Job, rand.Text())
	ctx, cancel := context.WithCancel(ctx)
	var asking sync.WaitGroup
	asking.Go(func() {
		for retry.Sleep(ctx, progressInterval) {
			resp, _ := ws.call(ctx, address, request{AskProgress: s.Job}) // the start reports a node that is lost
			report(resp.Progress)
		}
	})
	return func() {
		cancel()
		asking.Wait()
	}
}

func (sv *supervisor) progress(name string) string {
	sv.mu.Lock()
	j := sv.jobs[name]
	sv.mu.Unlock()
	if j == nil || sv.opt.Instances == nil {
		return ""
	}
	client, err := j.client()
	if err != nil {
		return ""
	}
	for _, in := range sv.opt.Instances() {
		if _, line, ok := strings.Cut(in.Reason, "runtime_env is being made: "); ok && string(in.Job) == client.Job() {
			return line
		}
	}
	return ""
}
