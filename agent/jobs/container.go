package jobs

import (
	"cmp"
	"encoding/json"
	"math"
	"strings"

	"google.golang.org/protobuf/proto"

	"yr/agent/launch"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// The options of workers in containers: openYuanrong's form of them, and the rule that finds a node with the runtime.

// readRootfs adds custom_extensions["rootfs"] and ["sandbox_type"] to env.
func readRootfs(extensions map[string]string, env *launch.RuntimeEnv) error {
	const op = `custom_extensions["rootfs"]`
	text := strings.TrimSpace(extensions["rootfs"])
	if text == "" && extensions["sandbox_type"] != "docker" {
		return nil
	}
	var rootfs struct {
		Type, ImageURL, Runtime, WorkDir, User string
		ReadOnly                               bool
		Mounts                                 []struct {
			yr.Mount
			ReadOnly bool
		}
	}
	if !strings.HasPrefix(text, "{") {
		rootfs.ImageURL = text
	} else if err := json.Unmarshal([]byte(text), &rootfs); err != nil {
		return yr.Wrap(op, yr.ParamInvalid, err)
	}
	if rootfs.Type != "" && rootfs.Type != "image" {
		return yr.E(op, yr.ParamInvalid, `the type %.40q is not offered; use "image", with a registry or an OCI archive`, rootfs.Type)
	}
	c := cmp.Or(env.Container, &yr.Container{})
	c.Runtime, c.WorkDir, c.ReadOnly = cmp.Or(rootfs.Runtime, c.Runtime), cmp.Or(rootfs.WorkDir, c.WorkDir), c.ReadOnly || rootfs.ReadOnly
	c.User = cmp.Or(rootfs.User, c.User)
	for _, m := range rootfs.Mounts {
		m.Writable = !m.ReadOnly
		c.Mounts = append(c.Mounts, m.Mount)
	}
	env.Image, env.Container = cmp.Or(env.Image, rootfs.ImageURL), c
	return nil
}

// NormalizeContainer moves the custom extensions for a container and for limits into the runtime_env of o.
func NormalizeContainer(o *wirepb.Options) error {
	env, err := launch.ParseRuntimeEnv(o.GetRuntimeEnv())
	if err := cmp.Or(err, readRootfs(o.GetCustomExtensions(), &env)); err != nil {
		return err
	}
	for name, limit := range map[string]*float64{"cpu_limit": &env.CPULimit, "mem_limit": &env.MemoryLimit} {
		if text, ok := o.GetCustomExtensions()[name]; ok {
			if json.Unmarshal([]byte(text), limit) != nil {
				return yr.E("custom_extensions", yr.ParamInvalid, "%s is %.40q; give a number", name, text)
			}
		}
		if *limit < 0 || *limit > math.MaxInt32 {
			return yr.E(name, yr.ParamInvalid, "%v is out of range; give 0 to %d", *limit, math.MaxInt32)
		}
	}
	o.RuntimeEnv = env.String()
	return nil
}

// ForPlacement returns unresolved options with the rule for their container, if they have one. It needs no lock.
func ForPlacement(o *wirepb.Options) *wirepb.Options {
	if env, _ := launch.ParseRuntimeEnv(o.GetRuntimeEnv()); env.Contained() { // ResolveOptions reports the error
		o = proto.CloneOf(o)
		requireRuntime(o, cmp.Or(env.Container, &yr.Container{}).Runtime)
	}
	return o
}

// requireRuntime restricts o to nodes with a runtime, or with any if it is empty. A node needs to meet only one of the
// required rules, so each of them gets the test.
func requireRuntime(o *wirepb.Options, runtime string) {
	test := &wirepb.LabelTest{Op: uint32(scheduler.Exists), Key: yr.RuntimeLabel}
	if runtime != "" {
		test.Op, test.Values = uint32(scheduler.In), []string{runtime}
	}
	rule, added := &wirepb.Affinity{Kind: uint32(scheduler.OfNode), Type: uint32(scheduler.Required), Tests: []*wirepb.LabelTest{test}}, false
	for _, a := range o.GetAffinities() {
		if a.GetKind() == rule.GetKind() && a.GetType() == rule.GetType() {
			a.Tests, added = append(a.Tests, test), true
		}
	}
	if !added {
		o.Affinities = append(o.Affinities, rule)
	}
}
