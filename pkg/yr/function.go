package yr

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// URN names a registered function: sn:cn:yrk:<tenant>:function:<name>:<version>.
type URN struct {
	Tenant  Tenant
	Name    string
	Version string
}

const (
	urnParts  = 7
	urnPrefix = "sn:cn:yrk:"
)

// ParseURN reads a URN.
func ParseURN(text string) (URN, error) {
	parts := strings.Split(text, ":")
	if len(parts) != urnParts || !strings.HasPrefix(text, urnPrefix) || parts[4] != "function" || parts[5] == "" || parts[6] == "" {
		return URN{}, fmt.Errorf("%q is no function's URN, which is sn:cn:yrk:TENANT:function:NAME:VERSION", text)
	}
	return URN{Tenant: Tenant(parts[3]), Name: parts[5], Version: parts[6]}, nil
}

func (u URN) String() string {
	return urnPrefix + string(u.Tenant) + ":function:" + u.Name + ":" + u.Version
}

// ServiceName is the Name in the URN of a service's function.
func ServiceName(service, function string) string { return "0@" + service + "@" + function }

// Service is the inverse of ServiceName.
func (u URN) Service() (service, function string) {
	service, function, _ = strings.Cut(strings.TrimPrefix(u.Name, "0@"), "@")
	return service, function
}

// Draft is the version of the same function that can be changed.
func (u URN) Draft() URN {
	if u.Version = "$latest"; strings.HasPrefix(u.Name, "0@") {
		u.Version = "latest"
	}
	return u
}

// Kinds of functions: code that an SDK's drivers bring or call, and handlers of requests.
const (
	KindSDK     = "yrlib"
	KindService = "faas"
)

// RuntimeProgram is the runtime of functions whose handler is a program.
const RuntimeProgram = "posix-custom-runtime"

// A Function is registered code: where it lies on every node, and what its workers find.
type Function struct {
	URN         string             `json:"urn"`
	Kind        string             `json:"kind"`    // KindSDK or KindService
	Runtime     string             `json:"runtime"` // "python3.11", "cpp11", "java17"
	Description string             `json:"description,omitempty"`
	Handler     string             `json:"handler,omitempty"`
	CPU         float64            `json:"cpu"`    // millicores, for workers whose options name none
	Memory      float64            `json:"memory"` // MiB, likewise
	Resources   map[string]float64 `json:"resources,omitempty"`
	CodePath    string             `json:"code_path,omitempty"` // a directory that every node has
	Layers      []string           `json:"layers,omitempty"`    // further ones, searched before it
	Environment map[string]string  `json:"environment,omitempty"`
	From        Node               `json:"from,omitempty"` // the node whose services file has it, if one has

	Package string   `json:"package,omitempty"` // ds://NAME: code that the cluster keeps, in place of CodePath
	Pip     []string `json:"pip,omitempty"`
	Image   string   `json:"image,omitempty"` // with its digest
	Service Service  `json:"service,omitzero"`
	Hosts   []string `json:"hosts,omitempty"` // under which the draft, a web application, is at / of the public port

	// Application is the application whose releases define this function. Nothing else may change or delete the draft.
	Application string `json:"application,omitempty"`

	History `json:"history,omitzero"`
}

// AnyHost among the Hosts of a function stands for every name that no other function has.
const AnyHost = "*"

// History is what the registry adds to what was said of a function.
type History struct {
	Revision string            `json:"revision,omitempty"` // of the last change: its time, YYYYmmddHHMMSSmmm
	Created  time.Time         `json:"created,omitzero"`
	Updated  time.Time         `json:"updated,omitzero"`
	Note     string            `json:"note,omitempty"`     // that the version was published with
	Reserved map[string]Bounds `json:"reserved,omitempty"` // pools of instances by their labels

	// Of the draft.
	Published string           `json:"published,omitempty"` // the revision that was published last
	Versions  []string         `json:"versions,omitempty"`  // that ever were, the oldest first: none is given twice
	Aliases   map[string]Alias `json:"aliases,omitempty"`
	Previous  *Function        `json:"previous,omitempty"` // the release before this one; of its History it has Revision and Updated
}

var (
	functionName = regexp.MustCompile(`^[a-z]([a-z0-9-]*[a-z0-9])?$`)
	variableName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_]*$`)
	runtimes     = regexp.MustCompile(`^(python3(\.\d+)?|cpp11|java(1\.8|\d+)|go1\.\d+|rust|posix-custom-runtime)$`)
)

const (
	maxLayers      = 5
	maxEnvironment = 4 << 10 // bytes of names and values
)

// Check says what is wrong with a function's name within its service, its runtime, its paths or its environment.
func (f *Function) Check(name string) error {
	bytes := 0
	for key, value := range f.Environment {
		if !variableName.MatchString(key) {
			return fmt.Errorf("environment: %q is no name of a variable", VariableShown(key))
		}
		bytes += len(key) + len(value)
	}
	switch {
	case len(name) > 128 || !functionName.MatchString(name):
		return fmt.Errorf("its name is no function's: small letters, digits and - are possible, a letter first")
	case !runtimes.MatchString(strings.ToLower(f.Runtime)):
		return fmt.Errorf("runtime is %q; python3.9 to python3.14, cpp11, java1.8 and the like are possible", f.Runtime)
	case f.CodePath != "" && !filepath.IsAbs(f.CodePath):
		return fmt.Errorf("codePath is %q, but must be absolute: every node looks for it", f.CodePath)
	case len(f.Layers) > maxLayers:
		return fmt.Errorf("it has %d layers, at most %d are possible", len(f.Layers), maxLayers)
	case bytes > maxEnvironment && f.Application == "": // an application has its own limit
		return fmt.Errorf("its environment has %d bytes, at most %d are possible", bytes, maxEnvironment)
	}
	for _, layer := range f.Layers {
		if !filepath.IsAbs(layer) {
			return fmt.Errorf("layer %q: a layer is the absolute path of a directory that every node has", layer)
		}
	}
	return nil
}

// Runs reports whether workers of the function are in that language. A program of its own can be
// in any, and may just be called a program.
func (f *Function) Runs(language string) bool {
	return strings.HasPrefix(f.Runtime, language) || f.Runtime == RuntimeProgram || language == "program"
}

// CodePaths is where workers look for the function's modules, first first.
func (f *Function) CodePaths() []string {
	if f.CodePath == "" {
		return f.Layers
	}
	return append(append([]string(nil), f.Layers...), f.CodePath)
}

// VariableShown is what an error may quote of a wrong name of a variable, which may be NAME=VALUE by mistake.
func VariableShown(name string) string {
	if at := strings.IndexAny(name, "=: "); at >= 0 {
		return name[:at+1] + "..."
	}
	return name
}
