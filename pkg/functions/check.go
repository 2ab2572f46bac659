package functions

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"yr/pkg/yr"
)

// Limits of one function.
const (
	MaxVersions = 1000 // that were ever published
	MaxAliases  = 100
	MaxLabels   = 100 // of each version

	maxDescription = 1024
	maxHandler     = 255
	MaxCPU         = 16000
)

var (
	// Lengths are checked beside these: counted repeats take every process milliseconds to compile.
	tenantName  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.@-]*$`)
	versionName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)
	aliasName   = regexp.MustCompile(`^[A-Za-z]([A-Za-z0-9_-]*[A-Za-z0-9])?$`)
	labelName   = regexp.MustCompile(`^[A-Za-z0-9.-]+$`)
	fullNames   = map[string]*regexp.Regexp{
		yr.KindService: regexp.MustCompile(`^0@[A-Za-z0-9]{1,16}@(.*)$`),
		yr.KindSDK:     regexp.MustCompile(`^0-[A-Za-z0-9]{1,16}-(.*)$`),
	}
)

// Check says what is wrong with the description of a draft, as an error of the kind Invalid.
func Check(f *yr.Function) error {
	u, err := yr.ParseURN(f.URN)
	if err == nil {
		err = check(u, f)
	}
	if err != nil {
		return Invalid.Errorf("function %.160q: %v", u.Name, err)
	}
	return nil
}

func check(u yr.URN, f *yr.Function) error {
	form, ok := fullNames[f.Kind]
	if !ok {
		return fmt.Errorf("kind is %.40q; faas and yrlib are possible", f.Kind)
	}
	name := form.FindStringSubmatch(u.Name)
	switch {
	case name == nil:
		return errors.New("a name is 0@SERVICE@FUNCTION for the kind faas and 0-SERVICE-FUNCTION for yrlib; SERVICE has 1 to 16 letters and digits")
	case len(u.Tenant) > 128 || !tenantName.MatchString(string(u.Tenant)):
		return fmt.Errorf("tenant is %.40q; up to 128 letters, digits and _.@- are possible", u.Tenant)
	case len(f.Description) > maxDescription:
		return fmt.Errorf("its description has %d bytes, at most %d are possible", len(f.Description), maxDescription)
	case len(f.Handler) > maxHandler:
		return fmt.Errorf("its handler has %d bytes, at most %d are possible", len(f.Handler), maxHandler)
	case f.CPU < 0 || f.CPU > MaxCPU || f.Memory < 0:
		return fmt.Errorf("cpu is %v and memory %v; up to %d millicores are possible, and nothing below 0", f.CPU, f.Memory, MaxCPU)
	}
	for resource, amount := range f.Resources {
		if resource == "" || amount < 0 {
			return fmt.Errorf("the resource %.40q is %v; it needs a name and an amount", resource, amount)
		}
	}
	for variable, value := range f.Environment {
		if strings.HasPrefix(variable, "FAAS_FUNCTION_") || strings.ContainsRune(value, 0) {
			return fmt.Errorf("environment: %.40q: no name may begin with FAAS_FUNCTION_, and no value have a NUL", yr.VariableShown(variable))
		}
	}
	if err := cmp.Or(f.Check(name[1]), checkHosts(f)); err != nil || f.Kind != yr.KindService {
		return err
	}
	return checkService(f.Service.WithDefaults())
}

func checkService(s yr.Service) error {
	for _, n := range []struct {
		name               string
		value, least, most int
	}{
		{"timeout", s.Timeout, 1, yr.MaxTimeout},
		{"the timeout of the initializer", s.InitTimeout, 1, yr.MaxTimeout},
		{"the timeout of pre_stop", s.PreStopTimeout, 1, yr.MaxPreStopTimeout},
		{"idleTime", s.IdleTime, 1, yr.MaxTimeout},
		{"concurrentNum", s.Concurrency, 1, yr.MaxConcurrency},
		{"maxInstance", s.Instances.Max, 1, yr.MaxInstances},
		{"minInstance", s.Instances.Min, 0, s.Instances.Max},
	} {
		if n.value < n.least || n.value > n.most {
			return fmt.Errorf("%s is %d; %d to %d are possible", n.name, n.value, n.least, n.most)
		}
	}
	return nil
}
