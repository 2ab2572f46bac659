package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// The services file names functions that are there from the start: what `yr start -p`,
// or function_master.args.services_path, points to.

// serviceEntry is one service of the file.
type serviceEntry struct {
	Service   string                     `yaml:"service"`
	Kind      string                     `yaml:"kind"`
	Functions map[string]serviceFunction `yaml:"functions"`

	Others map[string]any `yaml:",inline"`
	node   *yaml.Node
}

// UnmarshalYAML keeps the entry's node, which has the line numbers.
func (s *serviceEntry) UnmarshalYAML(node *yaml.Node) error {
	type service serviceEntry // without this method
	s.node = node
	return node.Decode((*service)(s))
}

// serviceFunction has the keys that mean something here; others are reported and ignored.
type serviceFunction struct {
	Runtime         string             `yaml:"runtime"`
	Description     string             `yaml:"description"`
	Handler         string             `yaml:"handler"`
	CPU             float64            `yaml:"cpu"`
	Memory          float64            `yaml:"memory"`
	CustomResources map[string]float64 `yaml:"customResources"`
	StorageType     string             `yaml:"storageType"`
	CodePath        string             `yaml:"codePath"`
	Layers          []string           `yaml:"layers"`
	Environment     map[string]string  `yaml:"environment"`

	Others map[string]any `yaml:",inline"`
}

// quotedValue is how an error of yaml shows a value, which may be a secret.
var quotedValue = regexp.MustCompile("(?s) `.{0,10}`")

var serviceName = regexp.MustCompile(`^[0-9a-z]{1,16}$`)

const (
	maxFunctionCPU    = 4000  // millicores
	maxFunctionMemory = 16000 // MiB
)

// ReadServices reads a services file. ignored names what it says and has no meaning here.
func ReadServices(path string) (functions []yr.Function, ignored []string, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, nil, yr.E("read services", yr.ParamInvalid, "%v", err)
	}
	services, err := serviceEntries(text)
	if err != nil {
		return nil, nil, yr.E("read services", yr.ParamInvalid, "%s: %s", path, quotedValue.ReplaceAllString(err.Error(), ""))
	}
	for _, s := range services {
		kind, urn, err := s.names()
		if err != nil {
			return nil, nil, yr.E("read services", yr.ParamInvalid, "%s: line %d: %v", path, s.node.Line, err)
		}
		for key := range s.Others {
			if key != "description" {
				ignored = append(ignored, fmt.Sprintf("%s.%s (line %d)", s.Service, key, lineOf(s.node, key)))
			}
		}
		for name, f := range s.Functions {
			line := lineOf(s.node, "functions", name)
			if err := f.check(name); err != nil {
				return nil, nil, yr.E("read services", yr.ParamInvalid, "%s: line %d: function %s of service %s: %v", path, line, name, s.Service, err)
			}
			if earlier := slices.IndexFunc(functions, func(f yr.Function) bool { return f.URN == urn(name) }); earlier >= 0 {
				functions = slices.Delete(functions, earlier, earlier+1)
				ignored = append(ignored, fmt.Sprintf("%s.%s twice; the later definition (line %d) replaces the earlier one", s.Service, name, line))
			}
			var service yr.Service
			if kind == yr.KindService {
				service = f.service()
			}
			for key := range f.Others {
				bare, _, _ := strings.Cut(key, ": ") // an invalid value follows its key
				ignored = append(ignored, fmt.Sprintf("%s.%s.%s (line %d)", s.Service, name, key, lineOf(s.node, "functions", name, bare)))
			}
			functions = append(functions, yr.Function{
				URN: urn(name), Kind: kind, Runtime: strings.ToLower(f.Runtime), Description: f.Description, Handler: f.Handler,
				CPU: f.CPU, Memory: f.Memory, Resources: f.CustomResources,
				CodePath: f.CodePath, Layers: f.Layers, Environment: f.Environment, Service: service,
			})
		}
	}
	slices.SortFunc(functions, func(a, b yr.Function) int { return strings.Compare(a.URN, b.URN) })
	slices.Sort(ignored)
	return functions, ignored, nil
}

// serviceEntries reads every document of a file.
func serviceEntries(text []byte) (all []serviceEntry, _ error) {
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var some []serviceEntry
		switch err := documents.Decode(&some); {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, err
		}
		all = append(all, some...)
	}
}

// names returns the kind of the service's functions and how their URNs are made.
func (s *serviceEntry) names() (kind string, urn func(function string) string, err error) {
	if !serviceName.MatchString(s.Service) {
		return "", nil, fmt.Errorf("service %q: 1 to 16 small letters and digits are possible", s.Service)
	}
	switch s.Kind {
	case "", yr.KindSDK:
		return yr.KindSDK, func(f string) string {
			return yr.URN{Tenant: yr.DefaultTenant, Name: "0-" + s.Service + "-" + f, Version: "$latest"}.String()
		}, nil
	case yr.KindService:
		return yr.KindService, func(f string) string {
			return yr.URN{Tenant: yr.DefaultTenant, Name: yr.ServiceName(s.Service, f), Version: "latest"}.String()
		}, nil
	}
	return "", nil, fmt.Errorf("service %s: kind %q; yrlib and faas are possible", s.Service, s.Kind)
}

// service takes the keys of a function that answers requests out of Others. One whose value
// is not possible stays there, with what would be.
func (f *serviceFunction) service() (s yr.Service) {
	take := func(key, possible string, read func(text string) bool) {
		value, said := f.Others[key]
		delete(f.Others, key)
		if text := fmt.Sprint(value); said && value != nil && !read(text) {
			f.Others[fmt.Sprintf("%s: %.40q (possible: %s)", key, text, possible)] = value
		}
	}
	number := func(key string, into *int, least, most int) {
		take(key, fmt.Sprintf("%d to %d", least, most), func(text string) bool {
			n, err := strconv.Atoi(text)
			if err != nil || n < least || n > most {
				return false
			}
			*into = n
			return true
		})
	}
	number("timeout", &s.Timeout, 1, yr.MaxTimeout)
	number("initializerTimeout", &s.InitTimeout, 1, yr.MaxTimeout)
	number("preStopTimeout", &s.PreStopTimeout, 1, yr.MaxPreStopTimeout)
	number("idleTime", &s.IdleTime, 1, yr.MaxTimeout)
	number("concurrentNum", &s.Concurrency, 1, yr.MaxConcurrency)
	number("maxInstance", &s.Instances.Max, 1, yr.MaxInstances)
	number("minInstance", &s.Instances.Min, 0, cmp.Or(s.Instances.Max, yr.MaxInstances))
	for key, into := range map[string]*string{"initializer": &s.Initializer, "preStopHandler": &s.PreStop} {
		take(key, "MODULE.FUNCTION", func(text string) bool { *into = text; return true })
	}
	for key, into := range map[string]*bool{
		"enableAgentSession": &s.Sessions, "enableSessionCtx": &s.Contexts, "idempotent": &s.Idempotent, "public": &s.Public,
	} {
		take(key, "true or false", func(text string) bool { *into = text == "true"; return *into || text == "false" })
	}
	return s
}

func (f *serviceFunction) check(name string) error {
	switch {
	case f.CPU < 0 || f.CPU > maxFunctionCPU:
		return fmt.Errorf("cpu is %v; 0 to %d millicores are possible", f.CPU, maxFunctionCPU)
	case f.Memory < 0 || f.Memory > maxFunctionMemory:
		return fmt.Errorf("memory is %v; 0 to %d MB are possible", f.Memory, maxFunctionMemory)
	case f.StorageType != "" && f.StorageType != "local":
		return fmt.Errorf("storageType is %q; only local is possible, for code that every node has", f.StorageType)
	}
	code := yr.Function{Runtime: f.Runtime, CodePath: f.CodePath, Layers: f.Layers, Environment: f.Environment}
	return code.Check(name)
}

// Services is what the services file says.
type Services struct {
	Given     bool // there is a file
	Functions []yr.Function
	Ignored   []string // "service.function.key" without a meaning here
}

func (r *reader) services() (s Services) {
	path := r.text("function_master", "args", "services_path")
	if path == "" || r.err != nil {
		return s
	}
	var err error
	if s.Functions, s.Ignored, err = ReadServices(path); err != nil {
		r.fail(err)
	}
	s.Given = true
	return s
}
