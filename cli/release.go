package cli

// yr deploy FOLDER: makes a release of the application that a pyproject.toml describes.

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"yr/cli/pyproject"
	"yr/gateway/client"
	"yr/gateway/client/apps"
	"yr/pkg/edition"
	"yr/pkg/packages"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// slowRelease is the time after which the command says what it waits for.
const slowRelease = 3 * time.Second

// terminalCodes matches the colors and carriage returns that some build tools print even into a pipe.
var terminalCodes = regexp.MustCompile(`\x1b\[[\d;?]*[A-Za-z]|\r`)

// ReleaseOptions add to what a project's pyproject.toml says.
type ReleaseOptions struct {
	Folder      string
	Name        string // empty: the project's
	Tenant      yr.Tenant
	Description string
	Variables   Variables
	Exclude     []string
	Overrides   appspec.Options // the resources and the image that replace those of [tool.yr], unless they are zero
	Hosts       []string        // [SERVICE=]HOST; if there are any, they replace the hosts of all services
	DryRun      bool
	Upgrade     bool // see appspec.Request

	Edition       string // empty: see chooseEdition
	StrictClasses *bool  // see applications.Request

	AllowServerErrors bool // see applications.Request

	omitted []string // paths of files that are not uploaded
}

// Release uploads a project and waits until the cluster has released it.
func Release(ctx context.Context, w Where, opt ReleaseOptions, out *Output) error {
	p, id, err := opt.project()
	if err != nil {
		return err
	}
	req := appspec.Request{Manifest: p.Manifest, Description: opt.Description, DryRun: opt.DryRun, Upgrade: opt.Upgrade}
	req.StrictClasses, req.AllowServerErrors = opt.StrictClasses, opt.AllowServerErrors
	if req.Edition, err = chooseEdition(opt.Edition, opt.Folder); err != nil {
		return err
	}
	if opt.Edition == "" && req.Edition.String() != p.Manifest.Edition.String() && p.Manifest.Edition != "" {
		out.Warnf("the release gets edition %s from YR_EDITION, although [tool.yr] says %s", req.Edition, p.Manifest.Edition)
	}
	if req.Variables, err = opt.Variables.Read(); err != nil {
		return err
	}
	packed, err := p.Tree.Pack()
	if err != nil {
		return err
	}
	warnOfUpload(packed, out)
	warnOfDatabases(packed.Zip, &req.Manifest, out)
	opt.warnOfDotenv(p, out)
	for _, warning := range p.Warnings {
		out.Warnf("%s", warning)
	}
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	if err := requireEdition(ctx, c, req.Edition); err != nil {
		return err
	}
	if req.Edition == edition.Oldest && requireRelease(ctx, c, "an edition", "0.5") != nil {
		req.Edition = "" // the same defaults, without the field that a node of 0.4.0 refuses
	}
	for _, s := range req.Services {
		if err := checkPublicPort(ctx, c, s.Hosts); err != nil {
			return err
		}
	}
	req.DataDigest = packages.DataDigest(packed.Zip)
	if req.Package, err = c.Upload(ctx, id.Tenant, packed.Zip); err != nil {
		return err
	}
	notice := time.AfterFunc(slowRelease, func() { out.Notef("the cluster is installing packages and loading the code\n") })
	req.Progress = func(text string) {
		if text != "" {
			notice.Stop()
		}
		out.Notef("%s", Lines(terminalCodes.ReplaceAllString(text, "")))
	}
	if !req.HasCommands() && requireRelease(ctx, c, "progress", "0.5") != nil {
		req.Progress = nil // a node of 0.4.0 has none to show, and an older one cannot stream
	}
	outcome, err := apps.Of(c).Release(ctx, id, req)
	notice.Stop()
	if err != nil {
		return err
	}
	return printOutcome(ctx, w, c, outcome, opt.DryRun, out)
}

// project reads the folder, and applies the options to it.
func (opt *ReleaseOptions) project() (*pyproject.Project, appspec.ID, error) {
	p, err := pyproject.Read(opt.Folder)
	if err != nil {
		return nil, appspec.ID{}, err
	}
	p.Tree.Exclude = slices.Concat(editorFiles, p.Tree.Exclude, opt.Exclude)
	p.Tree.Omitted = slices.Concat(opt.Variables.Files, opt.omitted)
	o, given := &p.Manifest.Options, opt.Overrides
	o.CPU, o.Memory, o.Image = cmp.Or(given.CPU, o.CPU), cmp.Or(given.Memory, o.Memory), cmp.Or(given.Image, o.Image)
	if given.Resources != nil {
		o.Resources = given.Resources
	}
	id := appspec.ID{Tenant: cmp.Or(opt.Tenant, yr.DefaultTenant), Name: cmp.Or(opt.Name, p.Name)}
	if err := id.Check(); err != nil {
		return nil, id, err
	}
	return p, id, opt.assignHosts(p.Manifest.Services)
}

// assignHosts lets a second copy of an application have other hosts than pyproject.toml names, or none.
func (opt *ReleaseOptions) assignHosts(services []appspec.Service) error {
	if len(opt.Hosts) == 0 {
		return nil
	}
	for i := range services {
		services[i].Hosts = nil
	}
	for _, pair := range opt.Hosts {
		name, host, named := strings.Cut(pair, "=")
		if !named && len(services) == 1 {
			name, host = services[0].Name, pair
		}
		at := slices.IndexFunc(services, func(s appspec.Service) bool { return s.Name == name })
		if at < 0 {
			return yr.E("deploy", yr.ParamInvalid, "--host %s names no service of [tool.yr.services]; write --host SERVICE=HOST", pair)
		}
		if host != "" {
			services[at].Hosts = append(services[at].Hosts, host)
		}
	}
	return nil
}

func (opt *ReleaseOptions) warnOfDotenv(p *pyproject.Project, out *Output) {
	file := filepath.Join(opt.Folder, ".env")
	isHandled := len(opt.Variables.Files)+len(p.Manifest.Secrets) > 0 || slices.Contains(p.Tree.Exclude, "!.env")
	if info, err := os.Stat(file); err == nil && !info.IsDir() && !isHandled {
		out.Warnf("%s is not uploaded; give --env-file %s if the release needs its variables", file, file)
	}
}

func printOutcome(ctx context.Context, w Where, c *client.Client, o appspec.Outcome, dryRun bool, out *Output) error {
	for _, warning := range o.Warnings {
		out.Warnf("%s", warning)
	}
	name, r := o.Application.Name, o.Application.Release
	if dryRun {
		return printDryRun(o, out)
	}
	localizeURLs(ctx, w, c, r.Services, out)
	return out.Value(o, func() {
		printDifferences(o.Changes, out.Verbose, out)
		if r.RollbackOf != 0 {
			out.Printf("%s: release %d is running, a copy of release %d\n", name, r.Number, r.RollbackOf)
		} else {
			out.Printf("%s: release %d is running\n", name, r.Number)
		}
		for _, s := range r.Services {
			out.Printf("%s/%s %s\n", name, s.Name, cmp.Or(s.URL, "is kept running"))
		}
		printRemaining(o.Application, out)
	})
}

// printDifferences counts the packages if there are many, unless all is set.
func printDifferences(changes []appspec.Difference, all bool, out *Output) {
	const mostPackages = 6
	if len(changes) == 0 {
		out.Printf("no differences\n")
	}
	others := slices.DeleteFunc(slices.Clone(changes), func(d appspec.Difference) bool { return d.Kind == "package" })
	if n := len(changes) - len(others); n > mostPackages && !all {
		out.Printf("~ %d packages\n", n)
		changes = others
	}
	signs := map[string]string{"add": "+", "change": "~", "remove": "-"}
	for _, d := range changes {
		line := strings.TrimSpace(signs[d.Action] + " " + d.Kind + " " + d.Name)
		out.Printf("%s\n", strings.TrimSuffix(line+": "+d.Detail, ": "))
	}
}

// localizeURLs replaces the node's URLs by those that this machine uses. After an error the node's URL stays.
func localizeURLs(ctx context.Context, w Where, c *client.Client, services []appspec.ServiceView, out *Output) {
	for i, s := range services {
		u, _ := yr.ParseURN(s.URN)
		if url, err := serviceURL(ctx, w, c, u, out); err == nil {
			services[i].URL = url
		}
	}
}
