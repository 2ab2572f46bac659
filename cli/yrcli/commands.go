package yrcli

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path"
	"strings"

	"yr/cli"
	"yr/gateway/client"
	"yr/gateway/httpapi"
	"yr/pkg/packages"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// User is a tenant's connection to a cluster. Its methods are the commands.
type User struct {
	At     *client.Client
	Tenant yr.Tenant
	Out    *cli.Output
}

// Deploy uploads code and registers the function that a file describes. Both steps are optional.
func (u User) Deploy(ctx context.Context, code cli.Code, file string, update bool) (err error) {
	d := client.Description{}
	if file != "" {
		if d, err = readDescription(file); err != nil {
			return err
		}
	}
	uri, pip, err := code.Upload(ctx, u.At, u.Tenant, u.Out)
	if err != nil {
		return err
	}
	if uri != "" {
		d["storageType"], d["codePath"] = "working_dir", uri
		u.Out.Printf("the code is uploaded; programs use it after\nexport YR_WORKING_DIR=%s\n", uri)
	}
	if len(pip) > 0 {
		d["pip"] = pip
	}
	if file == "" {
		return nil
	}
	return u.register(ctx, d, update)
}

func readDescription(file string) (d client.Description, err error) {
	text, err := textfile.Read(file)
	if err == nil {
		err = json.Unmarshal(text, &d)
	}
	if err == nil && d.Text("name") == "" {
		err = errors.New("it has no name")
	}
	if err != nil {
		return nil, yr.E("--function-json", yr.ParamInvalid, "%q describes no function: %v; docs/http-workloads.md lists the fields", file, err)
	}
	return d, nil
}

func (u User) register(ctx context.Context, d client.Description, update bool) error {
	name, err := cli.FunctionName(d.Text("name"), u.Tenant)
	if err != nil {
		return err
	}
	verb := "deploy"
	if update {
		if _, err := u.At.Describe(ctx, name.Draft()); err == nil {
			verb = "update"
		}
	}
	if d, err = u.At.Deploy(ctx, name, d, update); err == nil {
		u.Out.Printf("%s is deployed\n", d.Text("id"))
		// Scripts for openYuanrong look for this line.
		u.Out.Printf("succeed to %s function: %s:%s\n", verb, strings.TrimPrefix(name.Name, "0@"), name.Draft().Version)
	}
	return err
}

// DeployRuntime registers the function that a file describes, or the default function of a Python version, with fields set as
// PATH.TO.FIELD=VALUE. Without a file or fields it does nothing, because the default function is built in.
func (u User) DeployRuntime(ctx context.Context, runtime, file string, fields []string) (err error) {
	d := client.Description{"name": "0-defaultservice-py" + strings.NewReplacer("python", "", ".", "").Replace(runtime), "runtime": runtime}
	if file != "" {
		if d, err = readDescription(file); err != nil {
			return err
		}
	}
	for _, field := range fields {
		name, value, _ := strings.Cut(field, "=")
		setField(d, name, value)
	}
	if file != "" || len(fields) > 0 {
		if err := u.register(ctx, d, true); err != nil {
			return err
		}
	}
	has, err := u.At.HasRuntime(ctx, u.Tenant, strings.ToLower(d.Text("runtime")))
	switch {
	case has:
		u.Out.Printf("Successfully deployed FaaS language runtime function %s\n", d.Text("name"))
	case err == nil && file == "":
		u.Out.Printf("%s needs no deployment, but the node has none with cloudpickle on its PATH: workers run on the Python that it has\n", runtime)
	}
	return err
}

// setField parses text as JSON if possible. The value of an environment variable is always a string.
func setField(fields map[string]any, name, text string) {
	var value any = text
	if !strings.HasPrefix(name, "environment.") {
		_ = json.Unmarshal([]byte(text), &value)
	}
	steps := strings.Split(name, ".")
	for _, step := range steps[:len(steps)-1] {
		inner, ok := fields[step].(map[string]any)
		if !ok {
			inner = map[string]any{}
		}
		fields[step] = inner
		fields = inner
	}
	fields[steps[len(steps)-1]] = value
}

// Delete removes a version, or a function if none is named. With clearPackage it also deletes the code, unless another function uses that
// code.
func (u User) Delete(ctx context.Context, name yr.URN, clearPackage bool) error {
	d, err := u.At.Describe(ctx, name)
	if err == nil {
		err = cli.Undeploy(ctx, u.At, name, u.Out)
	}
	uri := d.Text("codePath")
	if err != nil || !clearPackage || !packages.IsStored(uri) {
		return err
	}
	if err := u.Clear(ctx, uri); !errors.Is(err, yr.KeyExists) && !errors.Is(err, yr.ObjectNotFound) {
		return err
	}
	return nil
}

// Query shows a function.
func (u User) Query(ctx context.Context, name yr.URN) error {
	d, err := u.At.Describe(ctx, name)
	if err != nil {
		return err
	}
	return u.show(d)
}

// QueryInstance shows an instance.
func (u User) QueryInstance(ctx context.Context, id string) error {
	for f := (client.Filter{Tenant: u.Tenant, Limit: httpapi.MaxLimit}); ; f.Offset += f.Limit {
		page, err := u.At.Instances(ctx, f)
		if err != nil {
			return err
		}
		for _, v := range page.Items {
			if v.ID.String() == id || v.Name == id {
				return u.show(v)
			}
		}
		if len(page.Items) < f.Limit {
			return yr.E("query", yr.InstanceNotFound, "tenant %s has no instance %.80q; `yrcli list instance` shows which it has", u.Tenant, id)
		}
	}
}

func (u User) show(v any) error { return (&cli.Output{Out: u.Out.Out, JSON: true}).Value(v, nil) }

// ListFunctions shows a page of functions. Pages start at 1.
func (u User) ListFunctions(ctx context.Context, page, size int) error {
	some, total, err := u.At.DescribeAll(ctx, u.Tenant, page, size)
	if err != nil {
		return err
	}
	var rows [][]any
	for _, d := range some {
		rows = append(rows, []any{d["name"], d["versionNumber"], d["runtime"], d["handler"], d["codePath"]})
	}
	u.table([]any{"NAME", "VERSION", "RUNTIME", "HANDLER", "CODE"}, rows, total)
	return nil
}

// ListInstances is ListFunctions for instances.
func (u User) ListInstances(ctx context.Context, page, size int) error {
	some, err := u.At.Instances(ctx, client.Filter{Tenant: u.Tenant, Offset: (page - 1) * size, Limit: size})
	if err != nil {
		return err
	}
	for _, missing := range some.Unreachable {
		u.Out.Warnf("the instances of node %s are missing: %s", missing.Node, missing.Reason)
	}
	var rows [][]any
	for _, v := range some.Items {
		rows = append(rows, []any{v.ID, v.Name, v.Class, v.Node, v.State})
	}
	u.table([]any{"ID", "NAME", "CLASS", "NODE", "STATE"}, rows, some.Total)
	return nil
}

func (u User) table(header []any, rows [][]any, total int) {
	if u.Out.Table(header, rows); total > len(rows) {
		u.Out.Printf("%d of %d shown; --page shows others\n", len(rows), total)
	}
}

// Clear removes a package.
func (u User) Clear(ctx context.Context, name string) error {
	err := u.At.DeletePackage(ctx, packageURI(name))
	if err == nil {
		u.Out.Printf("%s is deleted\n", packageURI(name))
	}
	return err
}

// Download writes a package to a new file of its name, in the current directory.
func (u User) Download(ctx context.Context, name string) error {
	zip, err := u.At.Download(ctx, packageURI(name))
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path.Base(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return yr.E("download", yr.DiskFailed, "%v; run this in another directory", err)
	}
	_, err = f.Write(zip)
	if err = errors.Join(err, f.Close()); err != nil {
		_ = os.Remove(f.Name())
		return yr.Wrap("download", yr.DiskFailed, err)
	}
	u.Out.Printf("%s\n", f.Name())
	return nil
}

func packageURI(name string) string {
	if packages.IsURI(name) {
		return name
	}
	return "ds://" + name
}
