package functions

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"yr/pkg/yr"
)

// Limits of one function.
const (
	MaxVersions = 1000 // including deleted versions
	MaxAliases  = 100
	MaxLabels   = 100 // of each version

	maxDescription = 1024
	maxHandler     = 255
	maxCommand     = 4096
	MaxCPU         = 16000
)

var (
	// Lengths are checked separately, because compiling counted repeats would add milliseconds to the start of every process.
	tenantName  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.@-]*$`)
	versionName = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$`)
	aliasName   = regexp.MustCompile(`^[A-Za-z]([A-Za-z0-9_-]*[A-Za-z0-9])?$`)
	labelName   = regexp.MustCompile(`^[A-Za-z0-9.-]+$`)
	readyPath   = regexp.MustCompile(`^/[!-~]*$`)
	fullNames   = map[string]*regexp.Regexp{
		yr.KindService: regexp.MustCompile(`^0@[A-Za-z0-9]{1,16}@(.*)$`),
		yr.KindSDK:     regexp.MustCompile(`^0-[A-Za-z0-9]{1,16}-(.*)$`),
	}
)

// Check validates a draft. Its errors have the kind Invalid.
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
	if f.Application != "" {
		form = nameInApplication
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
		{"queueTimeout", s.QueueTimeout, 0, yr.MaxTimeout},
		{"queueLength", s.QueueLength, 1, yr.MaxQueueLength},
		{"the length of command", len(s.Command), 0, maxCommand},
		{"the length of readyCommand", len(s.ReadyCommand), 0, maxCommand},
		{"the length of readyEvent", len(s.ReadyEvent), 0, maxCommand},
	} {
		if n.value < n.least || n.value > n.most {
			return fmt.Errorf("%s is %d; %d to %d are possible", n.name, n.value, n.least, n.most)
		}
	}
	header, byHeader := strings.CutPrefix(s.Affinity, yr.AffinityHeader)
	switch {
	case byHeader && !httpguts.ValidHeaderFieldName(header), !byHeader && !slices.Contains([]string{"", yr.AffinityCookie, yr.AffinityNone}, s.Affinity):
		return fmt.Errorf("affinity is %.80q; cookie, header:NAME and none are possible", s.Affinity)
	case s.Command == "" && (s.NoPort || s.ReadyCommand != ""):
		return errors.New("readyCommand and noPort describe a command; give one, or leave them out")
	case strings.ContainsRune(s.Command+s.ReadyCommand, 0):
		return errors.New("command has a NUL; remove it")
	case s.Command != "" && (s.Initializer != "" || s.PreStop != ""):
		return errors.New("a command has no initializer and no pre_stop; put them into the command, which gets SIGTERM before it ends")
	case s.Once && s.Command == "":
		return errors.New("once needs a command, because a release imports an entry beside the running copy; " +
			"write one such as `uvicorn shop:app --port $PORT`")
	case s.Once && s.Instances.Max > 1:
		return errors.New("a service with once has one copy; leave minInstance and maxInstance out")
	case s.NoPort && s.Instances.Min == 0:
		return errors.New("no request starts a command without a port; set minInstance to the number of copies")
	}
	return checkHealth(s)
}

func checkHealth(s yr.Service) error {
	switch {
	case s.ReadyPath != "" && s.ReadyCommand+s.ReadyEvent != "":
		return errors.New("a service has one health check; keep one of readyPath, readyCommand and readyEvent")
	case s.ReadyPath != "" && s.NoPort:
		return errors.New("a command without a port has no paths; replace readyPath with readyCommand")
	case s.ReadyPath != "" && !readyPath.MatchString(s.ReadyPath):
		return fmt.Errorf("readyPath is %.80q; write a path such as /healthz", s.ReadyPath)
	case s.ReadyEvent != "" && s.Command != "":
		return errors.New("a command takes no events; replace readyEvent with readyPath or readyCommand")
	case s.ReadyEvent != "" && !json.Valid([]byte(s.ReadyEvent)):
		return fmt.Errorf(`readyEvent is %.80q; write JSON, such as {"ping": true}`, s.ReadyEvent)
	case s.MinUptime != 0 && !s.NoPort:
		return errors.New("minUptime describes a command with noPort; leave it out")
	case s.MinUptime < 0 || s.MinUptime >= s.InitTimeout:
		return fmt.Errorf("minUptime is %d; it must be positive, and below the initializer's timeout of %d", s.MinUptime, s.InitTimeout)
	}
	return nil
}
