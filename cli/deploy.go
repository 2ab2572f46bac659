package cli

import (
	"cmp"
	"context"
	"debug/elf"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// DeployOptions say all that a function is: what is zero has the cluster's default, also in an update.
type DeployOptions struct {
	Entry   string // FILE.py:OBJECT, MODULE:OBJECT, FILE.jar:CLASS::METHOD, or the path of a program
	Runtime string // empty: as the entry says
	Name    string // empty: that of the module
	Tenant  yr.Tenant
	Code    Code // without a Source, the folder of the entry

	yr.Service
	CPU, Memory int
	Resources   map[string]float64
	Env         map[string]string
	Description string
}

// Deploy uploads a function or a web application, registers or updates it, and says where it answers.
func Deploy(ctx context.Context, w Where, opt DeployOptions, out *Output) error {
	e, err := readEntry(opt.Entry, opt.Code.Source)
	if err != nil {
		return err
	}
	opt.Code.Source = e.folder
	last := e.module[strings.LastIndexAny(e.module, "./$")+1:]
	u, err := FunctionName(cmp.Or(opt.Name, strings.ToLower(strings.ReplaceAll(last, "_", "-"))), opt.Tenant)
	if err != nil {
		return err
	}
	if u.Version != "" {
		return yr.E("deploy", yr.ParamInvalid, "%q names a version; deploy without it, then `yr publish` makes one", opt.Name)
	}
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	base, err := frontendURL(ctx, w, c)
	if err != nil {
		return err
	}
	if opt.Public { // whoever is shown an address here publishes it
		info, err := c.MasterInfo(ctx)
		if err != nil {
			return err
		}
		base = cmp.Or(info.PublicURL, base)
	}
	uri, pip, err := opt.Code.Upload(ctx, c, out)
	if err != nil {
		return err
	}
	if len(pip) > 0 {
		fmt.Fprintln(out.Err, "installing packages, unless the node has them")
	}
	d, err := c.Deploy(ctx, u, opt.describe(e, uri, pip), true)
	if err != nil {
		return err
	}
	d["url"] = fmt.Sprintf("%s/invocations/%s/%s/", base, u.Tenant, shortName(u))
	if kind := d.Text("interface"); kind == yr.InterfaceASGI || kind == yr.InterfaceWSGI {
		d["url"] = fmt.Sprintf("%s/apps/%s/", base, shortName(u))
		if u.Tenant != yr.DefaultTenant {
			out.Warnf("requests for this application need the header X-Tenant-Id: %s", u.Tenant)
		}
	}
	callers := "callers on other machines need the cluster's token"
	if opt.Public {
		callers = "everybody who reaches the cluster may call it"
		fmt.Fprintln(out.Err, publishAdvice)
	}
	return out.Value(d, func() { out.Printf("%s is deployed; %s\n%s\n", shortName(u), callers, d["url"]) })
}

const publishAdvice = "Let a proxy or tunnel lead only to values.frontend.public_port: the other ports also take jobs, and trust callers on the node\n" +
	"unless values.frontend.enable_function_token_auth is true. See docs/security.md."

// entry is code to deploy.
type entry struct {
	folder           string // to upload
	module           string // a Python module, a Java class or a program
	runtime, handler string
}

// readEntry tells the language by the file. given is the folder to upload, if the user has named one.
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
	name, ok := inside(folder, file)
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

// locate finds the folder to upload, unless it is given, and the name by which a file is imported from there.
// A file in a Python package takes the package along, but nothing above the current directory.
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
	name, ok := inside(folder, file)
	if name = strings.TrimSuffix(name, ".py"); !ok || strings.Contains(name, ".") {
		return "", "", yr.E("deploy", yr.ParamInvalid, "Python cannot import %q from %q; it must lie in there, with no further dot in its path", file, folder)
	}
	return folder, strings.ReplaceAll(strings.TrimSuffix(name, "/__init__"), "/", "."), nil
}

func isPackageBelow(folder string) bool {
	name, below := inside(".", folder)
	_, err := os.Stat(filepath.Join(folder, "__init__.py"))
	return below && name != "." && err == nil
}

// describe has every field, and none as null: what an update leaves out would stay as it was.
func (opt *DeployOptions) describe(e entry, uri string, pip []string) client.Description {
	named := func(function string) string {
		if function == "" || strings.ContainsAny(function, ".:") {
			return strings.NewReplacer(".py:", ".", "::", ".", ":", ".", "/", ".").Replace(function)
		}
		return e.module + "." + function
	}
	env, resources := map[string]string{}, map[string]float64{}
	maps.Copy(env, opt.Env)
	maps.Copy(resources, opt.Resources)
	return client.Description{
		"kind": yr.KindService, "runtime": cmp.Or(opt.Runtime, e.runtime), "handler": e.handler, "description": opt.Description,
		"storageType": "working_dir", "codePath": uri, "pip": append([]string{}, pip...), "environment": env,
		"cpu": opt.CPU, "memory": opt.Memory, "customResources": resources,
		"minInstance": opt.Instances.Min, "maxInstance": opt.Instances.Max, "concurrentNum": opt.Concurrency,
		"timeout": opt.Timeout, "idleTime": opt.IdleTime,
		"extendedHandler": map[string]string{"initializer": named(opt.Initializer), "pre_stop": named(opt.PreStop)},
		"extendedTimeout": map[string]int{"initializer": opt.InitTimeout, "pre_stop": opt.PreStopTimeout},
		"public":          opt.Public, "idempotent": opt.Idempotent, "enableAgentSession": opt.Sessions, "enableSessionCtx": opt.Contexts,
	}
}

// frontendURL is where this machine reaches functions: at the address that it asks, or at its own node.
func frontendURL(ctx context.Context, w Where, c *client.Client) (string, error) {
	if url := c.URL(); url != "" {
		return url, nil
	}
	f, err := w.Find()
	if err != nil {
		return "", err
	}
	scheme := "http://"
	if f.TLS {
		scheme = "https://"
	}
	info, err := c.MasterInfo(ctx)
	return cmp.Or(info.FrontendURL, scheme+cmp.Or(info.Frontend, info.MasterAddress)), err
}
