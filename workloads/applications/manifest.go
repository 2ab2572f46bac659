package applications

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/edition"
	"yr/pkg/images"
	"yr/pkg/pyversion"
	"yr/workloads/appspec"
)

var (
	variableName     = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	reservedVariable = regexp.MustCompile(`^YR_(APPLICATION$|RELEASE($|_)|SECRETS_ID$)`)
)

func checkManifest(m *appspec.Manifest) error {
	switch {
	case len(m.Services)+len(m.Entries)+len(m.Schedules) == 0:
		return fmt.Errorf("it declares nothing; add modules to [tool.yr], or a table [tool.yr.services.NAME]")
	case len(m.Services) > MaxServices:
		return fmt.Errorf("it has %d services, and at most %d are possible", len(m.Services), MaxServices)
	}
	for i, s := range m.Services {
		if slices.ContainsFunc(m.Services[:i], func(other appspec.Service) bool { return other.Name == s.Name }) {
			return fmt.Errorf("two services are called %.60q; rename one", s.Name)
		}
		if s.StartEarly && !s.Settings.NoPort {
			return fmt.Errorf("service %.60s has start-early, which describes a command with no-port; leave it out", s.Name)
		}
	}
	for _, s := range m.Schedules {
		if err := s.Check(); err != nil {
			return fmt.Errorf("schedule %.60s: %w", s.Name, err)
		}
	}
	if err := checkTriggerNames(m.Triggers); err != nil {
		return err
	}
	if _, err := pyversion.Parse(m.Python); err != nil {
		return err
	}
	if err := checkVariableSizes(m); err != nil {
		return err
	}
	for _, dir := range m.ImportPaths {
		if !filepath.IsLocal(dir) || strings.Contains(dir, ":") {
			return fmt.Errorf("the import path %.100q must be inside the upload, and have no colon", dir)
		}
	}
	for _, name := range m.Secrets {
		if err := checkVariables(map[string]string{name: ""}); err != nil {
			return err
		}
	}
	for _, o := range m.AllOptions() {
		if err := checkVariables(o.Env); err != nil {
			return err
		}
		for _, name := range m.Secrets {
			if _, both := o.Env[name]; both {
				return fmt.Errorf("%s is both in env and in secrets; remove one", name)
			}
		}
	}
	return nil
}

// checkVariableSizes measures JSON, because a service also gets all its variables as JSON in a single variable.
func checkVariableSizes(m *appspec.Manifest) error {
	size := func(o *appspec.Options) int {
		text, _ := json.Marshal(merged(m.Options.Env, o.Env))
		return len(text)
	}
	const advice = "move long values to files or secrets"
	total := 0
	for _, s := range m.Services {
		if size(&s.Options) > MaxVariableBytes {
			return fmt.Errorf("env of service %s has %d bytes as JSON, and at most %d are possible; %s",
				s.Name, size(&s.Options), MaxVariableBytes, advice)
		}
		total += size(&s.Options)
	}
	if total > maxAllVariableBytes {
		return fmt.Errorf("env has %d bytes for all services together, and at most %d are possible; %s",
			total, maxAllVariableBytes, advice)
	}
	return nil
}

// checkVariables quotes no invalid name, which may be a misplaced secret.
func checkVariables(env map[string]string) error {
	for name, value := range env {
		switch {
		case !variableName.MatchString(name):
			return fmt.Errorf("the name of a variable or secret is invalid; use letters, digits and _, and no digit first")
		case name == edition.Variable:
			return fmt.Errorf("yr sets the variable %s itself; leave it out, and set edition in [tool.yr]", name)
		case reservedVariable.MatchString(name):
			return fmt.Errorf("yr sets the variable %s itself; leave it out", name)
		case strings.ContainsRune(value, 0):
			return fmt.Errorf("the value of %s has a NUL byte, which no variable can hold; encode it, for example in base64", name)
		}
	}
	return nil
}

// pinImages adds digests to the images, so that a rollback gets the same ones.
func pinImages(ctx context.Context, m *appspec.Manifest) (err error) {
	for _, o := range m.AllOptions() {
		if o.Image, err = images.Pin(ctx, o.Image); err != nil {
			return err
		}
	}
	return nil
}

// merged returns a new map, in which the entries of overrides replace those of base.
func merged[V any](base, overrides map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, base)
	maps.Copy(all, overrides)
	return all
}
