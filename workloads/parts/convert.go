package parts

// Converts a description to the stored forms of tasks and actors.

import (
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"yr/workloads/actors"
	"yr/workloads/actors/workers"
	"yr/workloads/appspec"
	"yr/workloads/pool"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// defaultTaskCPU is the default of yr.task, in millicores.
const defaultTaskCPU = 500

// ActorPrefix begins the names of an application's actor systems and topics.
func ActorPrefix(application string) string { return application + "." }

// complete adds the release's defaults and variables to a part's options.
func (s *Source) complete(o appspec.Options, d Description) appspec.Options {
	o.CPU, o.Memory = cmp.Or(o.CPU, s.Defaults.CPU), cmp.Or(o.Memory, s.Defaults.Memory, pool.MinMemory)
	o.Image = cmp.Or(o.Image, s.Defaults.Image, s.Image)
	if o.Resources == nil {
		o.Resources = s.Defaults.Resources
	}
	env := s.Variables(d)
	maps.Copy(env, s.Defaults.Env)
	maps.Copy(env, o.Env)
	env["YR_RELEASE_RENAMED"] = strings.Join(d.Renamed, ",") // read by sdk/python/yr/_base/records.py
	o.Env = env
	return o
}

func (s *Source) runtimeEnv(image string) map[string]any {
	env := map[string]any{"working_dir": s.Package}
	maps.Copy(env, s.RuntimeEnv)
	if len(s.Pip) > 0 {
		env["pip"] = s.Pip
	}
	if image != "" {
		env["image"] = image
	}
	return env
}

// TaskRelease returns the tasks and schedules in the form that their controller takes.
func (s *Source) TaskRelease(d Description) *controller.Release {
	r := &controller.Release{
		Project: s.Application, Tenant: s.Tenant, Sequence: s.Sequence, Schedules: map[string]controller.ReleaseSchedule{},
	}
	if s.CurrentSecrets {
		r.Secrets = s.Env[pool.SecretsVariable]
	}
	var further []byte
	if len(s.RuntimeEnv) > 0 {
		further, _ = json.Marshal(s.RuntimeEnv) // cannot fail: a worker was started with it
	}
	for _, task := range d.Tasks {
		o := s.complete(task.Options, d)
		e := tasks.Environment{
			Runner: "native", Entry: task.Entry, Tenant: s.Tenant,
			CPU: cmp.Or(o.CPU, defaultTaskCPU), Memory: o.Memory, Resources: o.Resources,
			Runtime: s.Runtime, WorkingDir: s.Package, Pip: s.Pip, RuntimeEnv: string(further), Variables: o.Env,
		}
		e.SetImage(o.Image)
		r.Functions = append(r.Functions, &tasks.Function{Name: task.Name, Policy: task.Policy, Environment: e})
	}
	for _, one := range d.Schedules {
		r.Schedules[one.Name] = controller.ReleaseSchedule{
			Function: one.Task,
			Schedule: tasks.Schedule{Cron: one.Cron, Input: one.Input, Arguments: one.Arguments, Overlap: one.Overlap},
		}
	}
	return r
}

// ActorTypes returns a type for each actor class. Classes with equal options share their processes.
func (s *Source) ActorTypes(d Description) (types []*actors.Type) {
	prefix := ActorPrefix(s.Application)
	for _, actor := range d.Actors {
		entries := map[string]string{}
		for _, other := range d.Actors {
			if reflect.DeepEqual(other.Options, actor.Options) {
				entries[prefix+other.Name] = other.Entry
			}
		}
		o, class := s.complete(actor.Options, d), actor.Class
		class.Name, class.Topics = prefix+actor.Name, map[string][]string{}
		for topic, actions := range actor.Topics {
			class.Topics[prefix+topic] = actions
		}
		classes := workers.Classes{Classes: []workers.Class{class}, Code: workers.Code{
			Entries: entries, Tenant: string(s.Tenant), Runtime: s.Runtime, RuntimeEnv: s.runtimeEnv(o.Image), Env: o.Env,
			CPU: max(o.CPU, pool.MinCPU), Memory: max(o.Memory, pool.MinMemory), Resources: o.Resources,
			Processes: max(o.Processes, 1),
		}}
		types = append(types, classes.Types()...)
	}
	return types
}
