package cli

import (
	"cmp"
	"context"
	"debug/elf"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/gateway/client"
	"yr/pkg/functions"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// DeployOptions describe a function completely. A zero field selects the cluster's default, also in an update.
type DeployOptions struct {
	Image   string
	Edition string // empty: see chooseEdition
	Entry   string // FILE.py:OBJECT, MODULE:OBJECT, FILE.jar:CLASS::METHOD, or the path of a program
	Runtime string // empty: derived from Entry
	Name    string // empty: the module's name
	Tenant  yr.Tenant
	Code    Code // without a Source, the folder of the entry

	yr.Service
	CPU, Memory float64
	Resources   map[string]float64
	Variables   Variables
	Description string
	Hosts       []string

	AllowServerErrors bool // see applications.Request
}

// Deploy uploads a function or a web application, registers or updates it, and prints its URL.
func Deploy(ctx context.Context, w Where, opt DeployOptions, out *Output) error {
	e, u, err := opt.target()
	if err != nil {
		return err
	}
	opt.Code.Source, opt.Code.Omitted = e.folder, slices.Concat(opt.Code.Omitted, opt.Variables.Files)
	env, err := opt.Variables.Read()
	if err != nil {
		return err
	}
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := checkPublicPort(ctx, c, opt.Hosts); err != nil {
		return err
	}
	if err := addEdition(ctx, c, opt.Edition, e.folder, env); err != nil {
		return err
	}
	if opt.Once {
		if err := requireRelease(ctx, c, "--once", "0.5"); err != nil {
			return err
		}
	}
	opt.Code.packed = func(zip []byte) {
		if names := packages.Databases(zip); len(names) > 0 {
			out.Warnf("a database lies beside the code: %s. What is written to it is lost with the next release; keep it in the folder $YR_APP_DATA", strings.Join(names, ", "))
		}
		if nodes, err := c.Nodes(ctx); err == nil && len(nodes) > 1 && packages.Mentions(zip, "YR_APP_DATA") {
			out.Warnf("each of the %d nodes has its own $YR_APP_DATA, unless their YR_APPS_DIR is a shared file system; instances that run on another node, or move there, do not find the files, and a pool deletes its machines with their files", len(nodes))
		}
	}
	uri, pip, err := opt.Code.Upload(ctx, c, u.Tenant, out)
	if err != nil {
		return err
	}
	if len(pip) > 0 {
		out.Notef("installing packages, unless the node has them\n")
	}
	d, err := c.Deploy(ctx, u, opt.describe(e, uri, pip, env), true)
	if err != nil {
		return flagError{err}
	}
	if _, known := d["buffer"]; !known && opt.Buffer != nil {
		out.Warnf("the node runs an earlier version of yr, which ignores --buffer")
	}
	if _, known := d["minUptime"]; !known && (opt.ReadyCommand+opt.ReadyEvent != "" || opt.MinUptime != 0) {
		out.Warnf("the node runs an earlier version of yr, which ignores --ready-command, --ready-event and --min-uptime")
	}
	if _, known := d["affinity"]; !known && (opt.Affinity != "" || opt.QueueTimeout+opt.QueueLength != yr.DefaultQueueLength) {
		out.Warnf("the node runs an earlier version of yr, which ignores --affinity, --queue-timeout and --queue-length")
	}
	if d.Text("interface") == yr.InterfaceBackground {
		warn(d, out)
		return out.Value(d, func() { out.Printf("%s is deployed, and is kept running\n", shortName(u)) })
	}
	if d["url"], err = serviceURL(ctx, w, c, u, out); err != nil {
		return err
	}
	if used := d.Text("runtimeUsed"); !isRuntime(used, strings.ToLower(opt.Runtime)) {
		out.Warnf("--runtime %s was asked for, but the code runs in %s; nodes need a command of that name on their PATH, and neither YR_PYTHON nor YR_JAVA set", opt.Runtime, used)
	}
	if opt.Public {
		out.Notef("%s\n", Lines(publishAdvice))
	}
	warn(d, out)
	return out.Value(d, func() { out.Printf("%s is deployed; %s\n%s\n", shortName(u), callers(d), d["url"]) })
}

// flagError is an error of the HTTP API in the terms of `yr deploy`.
type flagError struct{ error }

// Error ends with the API's own terms, which scripts for releases up to 0.3.0 may look for.
func (e flagError) Error() string {
	message := e.error.Error()
	if names := functions.APINames(message); len(names) > 0 {
		return functions.WithFlagNames(message) + " [in the HTTP API: " + strings.Join(names, ", ") + "]"
	}
	return message
}

func (e flagError) Unwrap() error { return e.error }

// target finds the code and the name of the function.
func (opt *DeployOptions) target() (e entry, u yr.URN, err error) {
	if opt.Command != "" {
		folder := cmp.Or(opt.Code.Source, ".")
		full, _ := filepath.Abs(folder)
		e = entry{folder, strings.TrimSuffix(filepath.Base(full), ".zip"), "python3", "command"}
	} else if e, err = readEntry(opt.Entry, opt.Code.Source); err != nil {
		return e, u, err
	}
	last := e.module[strings.LastIndexAny(e.module, "./$")+1:]
	u, err = FunctionName(cmp.Or(opt.Name, strings.ToLower(strings.ReplaceAll(last, "_", "-"))), opt.Tenant)
	if err == nil && u.Version != "" {
		err = yr.E("deploy", yr.ParamInvalid, "%q names a version; deploy without it, then `yr publish` makes one", opt.Name)
	}
	return e, u, err
}

// Rollback restores the previous release.
func Rollback(ctx context.Context, c *client.Client, u yr.URN, out *Output) error {
	if u.Version != "" && u != u.Draft() {
		return yr.E("rollback", yr.ParamInvalid, "%s is a version or an alias, which has no releases; name the function alone, or use `yr alias`", shortName(u))
	}
	d, err := c.Rollback(ctx, u)
	if err != nil {
		return err
	}
	warn(d, out)
	return out.Value(d, func() {
		out.Printf("%s is back at its release of %s; %s\n", shortName(u), d.Text("released"), callers(d))
	})
}

// isRuntime reports whether the runtime in use matches the requested runtime, as far as both are known.
func isRuntime(used, requested string) bool {
	requested = strings.Replace(requested, "java1.8", "java8", 1)
	return used == "" || requested == "" || strings.HasPrefix(used+".", requested+".")
}

func warn(d client.Description, out *Output) {
	for _, warning := range d.Warnings() {
		out.Warnf("%s", functions.WithFlagNames(warning))
	}
}

func callers(d client.Description) string {
	if public, _ := d["public"].(bool); public {
		return "everybody who reaches the cluster may call it"
	}
	return "callers on other machines need a token"
}

// entry is code to deploy.
type entry struct {
	folder           string // to upload
	module           string // a Python module, a Java class or a program
	runtime, handler string
}

// readEntry derives the language from the file. given is the folder to upload, if the user has named one.
func readEntry(text, given string) (entry, error) {
	file, object, _ := strings.Cut(text, ":")
	jar := strings.HasSuffix(file, ".jar")
	if !jar && (object != "" || !isProgram(file)) {
		folder, module, err := locate(file, given)
		return entry{folder, module, "python3", module + "." + cmp.Or(object, "handler")}, err
	}
	if _, err := os.Stat(file); err != nil {
		return entry{}, yr.E("deploy", yr.ParamInvalid, "%v; build it first", err)
	}
	folder := cmp.Or(given, filepath.Dir(file))
	name, ok := relativePath(folder, file)
	if !ok {
		return entry{}, yr.E("deploy", yr.ParamInvalid, "%q must lie in %q, which is uploaded", file, folder)
	}
	if !jar {
		return entry{folder, name, yr.RuntimeProgram, name}, nil
	}
	class, method, _ := strings.Cut(object, "::")
	if class == "" {
		return entry{}, yr.E("deploy", yr.ParamInvalid, "%q names no handler; write %s:com.example.Greeter::serve", text, file)
	}
	return entry{folder, class, "java8", class + "::" + cmp.Or(method, "handler")}, nil
}

func isProgram(file string) bool {
	f, err := elf.Open(file)
	return err == nil && f.Close() == nil
}

// locate finds the folder to upload, unless it is given, and the name by which a file is imported from there. For a file in a Python
// package, the folder includes the package, but nothing above the current directory.
func locate(file, given string) (folder, module string, err error) {
	if !strings.HasSuffix(file, ".py") {
		if file == "" || strings.Contains(file, "/") || strings.HasPrefix(file, ".") {
			return "", "", yr.E("deploy", yr.ParamInvalid, "%q is neither a Python file nor a module; write app.py:handler or shop.web:app, or name a jar or a program that is built", file)
		}
		return cmp.Or(given, "."), file, nil
	}
	if _, err := os.Stat(file); err != nil {
		return "", "", yr.E("deploy", yr.ParamInvalid, "%v; name the file by its path from here, or write MODULE:OBJECT", err)
	}
	if folder = given; folder == "" {
		for folder = filepath.Dir(file); isPackageBelow(folder); {
			folder = filepath.Dir(folder)
		}
	}
	name, ok := relativePath(folder, file)
	if name = strings.TrimSuffix(name, ".py"); !ok || strings.Contains(name, ".") {
		return "", "", yr.E("deploy", yr.ParamInvalid, "Python cannot import %q from %q; it must lie in there, with no further dot in its path", file, folder)
	}
	return folder, strings.ReplaceAll(strings.TrimSuffix(name, "/__init__"), "/", "."), nil
}

func isPackageBelow(folder string) bool {
	name, below := relativePath(".", folder)
	_, err := os.Stat(filepath.Join(folder, "__init__.py"))
	return below && name != "." && err == nil
}

// describe sets every field to a value other than null, because an update keeps the old value of an omitted field.
func (opt *DeployOptions) describe(e entry, uri string, pip []string, env map[string]string) client.Description {
	named := func(function string) string {
		if function == "" || strings.ContainsAny(function, ".:") {
			return strings.NewReplacer(".py:", ".", "::", ".", ":", ".", "/", ".").Replace(function)
		}
		return e.module + "." + function
	}
	resources := map[string]float64{}
	maps.Copy(resources, opt.Resources)
	return client.Description{
		"kind": yr.KindService, "runtime": cmp.Or(opt.Runtime, e.runtime), "handler": e.handler, "description": opt.Description,
		"storageType": "working_dir", "codePath": uri, "pip": append([]string{}, yr.WithImageGuard(pip, opt.Image)...), "environment": env,
		"hosts": append([]string{}, opt.Hosts...), "image": opt.Image,
		"cpu": opt.CPU, "memory": opt.Memory, "customResources": resources,
		"minInstance": opt.Instances.Min, "maxInstance": opt.Instances.Max, "concurrentNum": opt.Concurrency,
		"timeout": opt.Timeout, "idleTime": opt.IdleTime,
		"queueTimeout": opt.QueueTimeout, "queueLength": opt.QueueLength, "affinity": opt.Affinity,
		"command": opt.Command, "readyPath": opt.ReadyPath, "noPort": opt.NoPort, "once": opt.Once,
		"readyCommand": opt.ReadyCommand, "readyEvent": opt.ReadyEvent, "minUptime": opt.MinUptime, "buffer": opt.Buffer,
		"allowServerErrors": opt.AllowServerErrors,
		"extendedHandler":   map[string]string{"initializer": named(opt.Initializer), "pre_stop": named(opt.PreStop)},
		"extendedTimeout":   map[string]int{"initializer": opt.InitTimeout, "pre_stop": opt.PreStopTimeout},
		"public":            opt.Public, "idempotent": opt.Idempotent, "enableAgentSession": opt.Sessions, "enableSessionCtx": opt.Contexts,
	}
}
