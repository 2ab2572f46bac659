package launch

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/agent/launch/container"
	"yr/agent/launch/language"
	"yr/agent/launch/layer"
	"yr/pkg/config"
	"yr/pkg/images"
	"yr/pkg/packages"
	"yr/pkg/session"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

// Workers in containers. A request is not trusted here: it must not make the node run or reveal anything outside the container.

const (
	socketDir   = language.ContainerDir + "/run"
	codeDir     = language.ContainerDir + "/code"
	programDir  = language.ContainerDir + "/program"
	defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	minDiskMB   = layer.MinMB
)

// Containers configure workers in images. Runtimes has only the usable ones.
type Containers struct {
	config.Containers
	Unavailable error  // why Runtimes is empty
	Dir         string // has a directory for each container
	Images      *images.Cache

	// OwnNewDir is asked when a node without root creates a writable directory: does it stay the user's?
	OwnNewDir func() bool

	// Serve listens on a container's sockets in dir, until stop is called.
	Serve func(dir string, c *Confinement) (stop func(), err error)
}

// Confinement is what the node knows of every connection from a container, whatever the connection claims.
type Confinement struct {
	Worker    yr.ID        `json:"worker"`
	Tenant    yr.Tenant    `json:"tenant"`
	Sandbox   bool         `json:"sandbox,omitempty"` // it may only respond to calls
	Image     string       `json:"image"`
	Digest    string       `json:"digest"`
	Container yr.Container `json:"container"`
	Instance  string       `json:"instance"`
	Packages  string       `json:"packages,omitempty"` // the file whose lock keeps the worker's pip environment
}

// PinnedImage returns the image with its digest.
func (c *Confinement) PinnedImage() string {
	name, _, _ := strings.Cut(c.Image, "@")
	return name + "@" + c.Digest
}

func refuseContainer(format string, args ...any) error {
	return yr.E("container", yr.ParamInvalid, format, args...)
}

// startContained pulls the image of a worker and starts its container.
func (l *Launcher) startContained(ctx context.Context, w *worker, want *RuntimeEnv) {
	spec, err := l.prepareContainer(ctx, w, want)
	l.mu.Lock()
	l.unnamed++ // until enter, the sweep leaves every dead child alone
	l.mu.Unlock()
	pid := 0
	if err == nil {
		pid, err = l.runContainer(ctx, w, spec)
	}
	if err != nil {
		l.cleanUp(w)
		l.enter([]*worker{w}, nil, err)
		return
	}
	l.enter([]*worker{w}, []int{pid}, nil)
}

// confine checks a request against what the node offers, and fills in the node's defaults.
func (o *Containers) confine(spec *Spec, want *RuntimeEnv) (*Confinement, error) {
	if len(o.Runtimes) == 0 {
		return nil, refuseContainer("this node cannot run containers: %v; see `yr doctor`", o.Unavailable)
	}
	c := *cmp.Or(want.Container, &yr.Container{})
	c.Runtime, c.DiskMB = cmp.Or(c.Runtime, o.Runtimes[0]), cmp.Or(c.DiskMB, o.DiskMB)
	image := cmp.Or(want.Image, o.DefaultImage)
	if strings.HasPrefix(image, "@") { // a snapshot has pinned the default image
		name, _, _ := strings.Cut(o.DefaultImage, "@")
		image = name + image
	}
	switch {
	case image == "":
		return nil, refuseContainer("no image is named, and the node has no values.containers.default_image; name an image")
	case !slices.Contains(o.Runtimes, c.Runtime):
		return nil, refuseContainer("this node does not offer the runtime %.40q; install it, or ask for %s", c.Runtime, strings.Join(o.Runtimes, " or "))
	case want.UV != "", want.Conda != nil:
		return nil, refuseContainer("uv and conda are not offered in a container; use pip, or install the packages in the image")
	case want.SharedDir != nil, want.OwnDir != nil:
		return nil, refuseContainer("shared_dir and DELEGATE_DIRECTORY_INFO are not offered in a container; write to its own file system")
	case c.Disk != "" && spec.Language != yr.SandboxLanguage:
		return nil, refuseContainer("only a sandbox has a kept disk; leave disk out")
	case len(spec.Devices) > 0 && c.Runtime == container.GVisor:
		return nil, refuseContainer("GPUs and NPUs are not offered under runsc; use runc")
	case spec.NeedsHost != "":
		return nil, refuseContainer("%s are not offered in a container; leave them out, or use a plain worker", spec.NeedsHost)
	}
	if err := layer.CheckSize(c.DiskMB, o.DiskMB); err != nil && c.Disk == "" {
		return nil, err
	}
	name, _, _ := strings.Cut(image, "@")
	if path, ok := strings.CutPrefix(name, images.ArchivePrefix); ok && name != o.DefaultImage {
		if _, err := o.hostPath(path); err != nil {
			return nil, err
		}
	}
	return &Confinement{Worker: spec.Worker, Tenant: spec.Tenant, Sandbox: spec.Language == yr.SandboxLanguage, Image: image, Container: c}, nil
}

// hostPath resolves a path of the node that containers may read.
func (o *Containers) hostPath(path string) (string, error) {
	resolved, _ := filepath.EvalSymlinks(path)
	for _, dir := range o.HostDirs {
		dir, _ = filepath.EvalSymlinks(dir)
		if relative, _ := filepath.Rel(dir, resolved); filepath.IsAbs(resolved) && filepath.IsLocal(relative) {
			return resolved, nil
		}
	}
	return "", refuseContainer("%.200q does not exist below the node's values.containers.host_dirs; add its directory to that setting", path)
}

func (l *Launcher) prepareContainer(ctx context.Context, w *worker, want *RuntimeEnv) (*container.Spec, error) {
	lang, err := l.own.language(w.spec.Language)
	if err != nil {
		return nil, err
	}
	contained, ok := lang.(language.Contained)
	if !ok {
		return nil, refuseContainer("workers in %s cannot run in a container; leave the image out", lang.Name())
	}
	c, err := l.opt.Containers.confine(&w.spec, want)
	if err != nil {
		return nil, err
	}
	if name := lang.Name(); c.Container.Runtime == container.GVisor && (name == "cpp" || name == "java") { // they share a page with the daemon
		return nil, refuseContainer("workers in %s are not offered under runsc; use runc", name)
	}
	if err := l.opt.Space.For(l.opt.Containers.Dir).AdmitFiles(maxGrowth); err != nil && c.Container.Disk == "" { // a sandbox may delete files
		return nil, yr.Wrap("start container", yr.DiskFull, err)
	}
	image, err := l.opt.Containers.Images.Get(ctx, c.Image, func(line string) { l.tellWaiting(w, line) })
	if err != nil {
		return nil, err
	}
	c.Digest, c.Instance, w.confinement = image.Digest, w.spec.Env["INSTANCE_ID"], c
	s := &container.Spec{Container: c.Container, Dir: l.containerDir(w), ImageRoot: image.Root(), Group: l.opt.Cgroups.Group(c.Worker.String())}
	user := cmp.Or(s.User, l.opt.Containers.DefaultUser, image.Config.User)
	if s.Account, err = container.FindAccount(image.Root(), user, userns.IDs()); err != nil {
		return nil, refuseContainer("image %s cannot run as the user %.80q: %v; name another user", c.Image, user, err)
	}
	s.Owner, s.NoNewPrivileges = s.Account, l.opt.Containers.ForbidsNewPrivileges(s.Account.UID == 0)
	s.MemoryMB, s.Subnet = w.limits.MemoryMB, l.opt.Containers.Subnet
	s.Env = append([]string{"PATH=" + defaultPath, "HOME=" + s.Account.Home}, image.Config.Env...)
	ofImage := language.ParseEnv(s.Env)
	w.spec.Env = language.Overlay(ofImage, expandVariables(ofImage, language.Overlay(want.EnvVars, w.spec.Env)))
	s.Cards = containerCards(&w.spec)
	copies, err := l.followCodeContained(ctx, w, want)
	if err != nil {
		return nil, err
	}
	w.order = l.order(w)
	o := &w.order
	o.Socket, o.QuoteOutput = socketDir+"/yr.sock", true
	o.Env["YR_CONTAINER_RUNTIME"] = s.Runtime
	if c.Sandbox { // its server is root, and runs the commands as that user
		o.Env["YR_IMAGE_USER"], s.Account = s.Account.String(), container.Account{}
	}
	if err := l.mountCode(ctx, w, want, s); err != nil {
		return nil, err
	}
	s.Mounts = append(s.Mounts, copies...)
	s.WorkDir = filepath.Join("/", cmp.Or(s.WorkDir, image.Config.WorkingDir))
	if len(want.Pip) > 0 {
		if err := l.mountPackages(ctx, w, lang, want.Pip, s); err != nil {
			return nil, err
		}
	}
	own, err := contained.OrderContained(ctx, &language.Container{Spec: &w.spec, Image: image, Mounts: s.Mounts}, o)
	s.Mounts = append(append(s.Mounts, own...), yr.Mount{Source: filepath.Join(s.Dir, "run"), Target: socketDir})
	s.Args, s.Env = o.Command, language.FormatEnv(variables(o))
	if _, readsOrder := lang.(language.Ahead); readsOrder {
		s.Input = strings.Join(s.Env, "\x00")
	}
	if !c.Sandbox { // a sandbox raises the score of its commands, so that it outlives them
		s.OOMScore = new(1000)
	}
	return s, err
}

// mountCode sets the mounts that the request names, and adds those of the worker's code.
func (l *Launcher) mountCode(ctx context.Context, w *worker, want *RuntimeEnv, s *container.Spec) (err error) {
	o, requested := &l.opt.Containers, s.Mounts
	s.Mounts = nil
	for _, path := range w.order.Paths {
		if source, err := o.hostPath(path); err == nil && !w.confinement.Sandbox { // other paths may be in the image
			s.Mounts = append(s.Mounts, yr.Mount{Source: source, Target: filepath.Join("/", path)})
		}
	}
	for _, m := range requested {
		if shared, err := o.sharedMount(m); err != nil {
			return err
		} else if shared.Source != "" {
			s.Shared = append(s.Shared, shared)
			continue
		}
		source, err := o.hostPath(m.Source)
		if err != nil {
			return err
		}
		s.Mounts = append(s.Mounts, yr.Mount{Source: source, Target: filepath.Join("/", m.Target)})
	}
	mount := func(named, target string) {
		source, failure := l.codeSource(ctx, w, cmp.Or(want.Uploads[named], named))
		s.Mounts, err = append(s.Mounts, yr.Mount{Source: source, Target: target}), cmp.Or(err, failure)
	}
	if p := want.Program; p != nil && p.Modules != "" {
		mount(p.Modules, programDir)
		w.order.Env[modulesVariable], w.order.Paths = programDir, append(w.order.Paths, programDir)
	}
	for i, module := range slices.Backward(want.PyModules) {
		dir := fmt.Sprint(codeDir, i)
		if packages.IsURI(cmp.Or(want.Uploads[module], module)) {
			mount(module, dir)
		} else {
			mount(module, filepath.Join(dir, filepath.Base(module)))
		}
		w.order.Paths = append([]string{dir}, w.order.Paths...)
	}
	if want.WorkingDir != "" {
		mount(want.WorkingDir, codeDir)
		s.WorkDir, w.spec.CodePaths = cmp.Or(s.WorkDir, codeDir), append([]string{codeDir}, w.spec.CodePaths...)
		w.order.Paths, w.order.Env["ENV_DELEGATE_DOWNLOAD"] = append(importPaths(w.order.Env, codeDir), w.order.Paths...), codeDir
	}
	return err
}

// codeSource returns what to mount for a package, or for a path that containers may read.
func (l *Launcher) codeSource(ctx context.Context, w *worker, named string) (string, error) {
	if !packages.IsURI(named) {
		return l.opt.Containers.hostPath(named)
	}
	if path, ok := strings.CutPrefix(named, "file://"); ok {
		if _, err := l.opt.Containers.hostPath(path); err != nil {
			return "", err
		}
	}
	dir, err := l.unpack(ctx, w, named)
	if err != nil {
		return "", err
	}
	return dir, os.Chmod(dir, 0o755) //nolint:gosec // for the container's user; its parent is private
}

func (l *Launcher) runContainer(ctx context.Context, w *worker, s *container.Spec) (int, error) {
	const op = "start container"
	if err := cmp.Or(l.serveContainer(w), s.Group.Create(w.limits)); err != nil {
		return 0, yr.Wrap(op, yr.UserCodeLoad, err)
	}
	var err error
	s.Stdout, s.Stderr, err = l.openOutput(w)
	defer s.Stdout.Close()
	defer s.Stderr.Close()
	if err != nil {
		return 0, yr.Wrap(op, yr.UserCodeLoad, err)
	}
	l.registerServiceLog(w)
	ctx, cancel := context.WithTimeout(ctx, l.opt.StartTimeout)
	defer cancel()
	pid, err := l.startWithLayer(ctx, w, s)
	if err != nil {
		w.finishOutput()
		output := lastOutput(&w.order)
		if known := container.KnownFailure(output); known != nil {
			err, output = known, ""
		} else if hasRemedy := strings.Contains(err.Error(), "; "); !hasRemedy {
			err = fmt.Errorf("%w; %s", err, container.Advice())
		}
		return 0, yr.E(op, yr.UserCodeLoad, "image %s: %s%s", w.confinement.Image, cmp.Or(l.exceededLimit(w, &Exit{}), err.Error()), output)
	}
	if inGroup := l.opt.Cgroups.WorkerOf(pid) == w.spec.Worker.String(); !inGroup && isRunning(pid) {
		killGroup(pid)
		return 0, yr.E(op, yr.UserCodeLoad, "%s did not put the container into its cgroup, so no limit would apply; use another runtime", s.Runtime)
	}
	return pid, nil
}

// registerServiceLog lets `yr logs SERVICE` find a contained or protected instance. Any other writes that entry itself.
func (l *Launcher) registerServiceLog(w *worker) {
	name, version := w.spec.Env["RUNTIME_SERVICE_FUNC_VERSION"], w.spec.Env["RUNTIME_FUNC_VERSION"]
	if name == "" {
		return
	}
	urn := fmt.Sprintf("sn:cn:yrk:%s:function:%s:%s", w.spec.Tenant, name, version)
	entry := session.RollEntry{Worker: w.spec.Worker.String(), Class: urn, Release: w.spec.Env["YR_RELEASE"]}
	if err := session.AddToRoll(l.opt.LogDir, session.ServicesRoll, entry); err != nil {
		l.opt.Log.Warn().Err(err).Msg("the log of a service's instance will be found only by its ID")
	}
}

// DialContainer connects to an address inside the container of an instance.
func (l *Launcher) DialContainer(ctx context.Context, instance, network, address string) (net.Conn, error) {
	found := 0
	l.mu.Lock()
	for pid, w := range l.byPID {
		if w.confinement != nil && w.confinement.Instance == instance {
			found = pid
		}
	}
	l.mu.Unlock()
	if found == 0 {
		return nil, yr.E("container", yr.InstanceNotFound, "instance %s does not run on this node", instance)
	}
	return container.Dial(ctx, found, network, address)
}

// isRunning reports whether a process has not begun to exit.
func isRunning(pid int) bool {
	_, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil
}

func (l *Launcher) containerDir(w *worker) string {
	return filepath.Join(l.opt.Containers.Dir, w.spec.Worker.String())
}

func (l *Launcher) containerNames() (names []string) {
	entries, _ := os.ReadDir(l.opt.Containers.Dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// serveContainer opens the sockets of a new or adopted container.
func (l *Launcher) serveContainer(w *worker) (err error) {
	dir := filepath.Join(l.containerDir(w), "run")
	if err := cmp.Or(os.MkdirAll(dir, 0o700), os.Chmod(dir, 0o755)); err != nil { //nolint:gosec // its parent is private
		return err
	}
	w.stopServing, err = l.opt.Containers.Serve(dir, w.confinement)
	return err
}

func (l *Launcher) removeContainer(w *worker) {
	if w.stopServing != nil {
		w.stopServing()
	}
	w.finishOutput()
	w.layer.Release()
	_ = w.packages.Close() // it may be nil
	if w.confinement.Digest != "" {
		l.opt.Containers.Images.Release(w.confinement.Digest)
	}
	if err := userns.RemoveAll(l.containerDir(w)); err != nil {
		l.opt.Log.Warn().Err(err).Msg("the files of a container could not be removed")
	}
}
