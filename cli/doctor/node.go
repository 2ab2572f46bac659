package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"yr/cli"
	"yr/gateway/client"
	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/edition"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// node describes the running node, or the node that `yr start` would create.
type node struct {
	pid      int              // the daemon's; 0 if no daemon runs or it cannot be inspected
	settings *config.Settings // nil: unknown
	second   yr.SecondLevelView
	health   *yr.Health // nil if the node does not run or does not report its health
	foreign  bool       // the node belongs to another user

	name      yr.Node // empty if no node runs
	apiSocket string  // empty if no node runs
}

func findNode(ctx context.Context, c check, o Options) node {
	f, err := o.Where.Find()
	switch {
	case errors.Is(err, yr.InitConnection):
		c.ok("none runs under %s; the rest is about what `yr start` would make", o.Where.Prefix)
	case err != nil:
		c.add(warning, err.Error(), "run `yr doctor` as the node's user to check it")
		return node{}
	case !f.Alive():
		c.add(problem, "session "+f.SessionID+" has ended without `yr stop`", "read "+f.Dir.DaemonLog()+", and start it again")
	default:
		return running(ctx, c, f, o.Version)
	}
	return planned(c, o)
}

func planned(c check, o Options) node {
	var s config.Settings
	merged, err := o.Config()
	if err == nil {
		s, err = merged.Settings()
	}
	if err != nil {
		c.add(problem, err.Error(), "correct the configuration; `yr config template` shows every key")
		return node{}
	}
	if s.DataDir == "" {
		s.DataDir = datadir.In(o.Where.Prefix)
		if dir, err := datadir.Default(o.Where.Prefix); err == nil && !o.PrefixChosen {
			if old, err := os.Lstat(s.DataDir); err == nil && old.IsDir() && dir != s.DataDir {
				c.add(warning, "an earlier node's data is still in "+s.DataDir, "start the node before the next reboot, which moves it to "+dir)
			}
			s.DataDir = dir
		}
		s.DataDir = linked(c, datadir.In(o.Where.Prefix), s.DataDir)
	}
	if err := datadir.CheckVersion(s.DataDir); errors.Is(err, yr.VersionMismatch) {
		c.add(problem, yr.Reason(err), "install that release, or choose another directory with "+datadir.Option)
	}
	return node{settings: &s}
}

// linked returns the data directory that a start would use: dir, unless link points elsewhere.
func linked(c check, link, dir string) string {
	target, err := os.Readlink(link)
	if err != nil || target == dir {
		return dir
	}
	if _, err := os.Stat(link); err != nil {
		c.add(problem, link+" leads to "+target+", which is not there", "mount it, or remove the link to begin without its data")
	}
	return link
}

func running(ctx context.Context, c check, f *session.File, version string) (n node) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	api := client.Unix(f.APISocket)
	defer api.Close()
	health, healthErr := api.Health(ctx) // first, because it waits for no other node
	view, err := api.DataSystem(ctx)
	n.second, n.apiSocket, n.name = view.SecondLevel, f.APISocket, f.Node
	if healthErr == nil {
		n.health = &health
	} else if err == nil {
		c.report.addAll([]yr.Finding{cli.FindingsUnknown(healthErr)})
	}
	var st unix.Stat_t
	n.foreign = unix.Stat(f.Dir.File(), &st) != nil || int(st.Uid) != os.Getuid()
	switch {
	case err != nil:
		c.add(problem, fmt.Sprintf("%s does not answer: %v", f.Node, err), "read "+f.Dir.DaemonLog()+"; `yr stop --force` ends it")
	case f.Version != version:
		c.add(warning, fmt.Sprintf("%s runs version %s, and this command is %s", f.Node, f.Version, version), "stop and start it to use this one")
	default:
		c.ok("%s runs as %s, version %s", f.Node, f.Mode, f.Version)
	}
	plan, err := session.ReadPlan(f.Dir.Plan())
	if err == nil {
		err = plan.Settings.Inherit(plan.Inherited)
	}
	if err != nil {
		c.add(warning, "its settings cannot be read: "+err.Error(), "run `yr doctor` as the node's user to check them")
		return n
	}
	n.pid, n.settings = f.ChildPID(), &plan.Settings
	return n
}

// getenv reads the environment that workers start from.
func (n node) getenv(name string) string {
	if n.settings != nil && n.settings.WorkerEnv[name] != "" {
		return n.settings.WorkerEnv[name]
	}
	environ, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", n.pid))
	if err != nil {
		return os.Getenv(name)
	}
	for pair := range strings.SplitSeq(string(environ), "\x00") {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// certificates reads the files itself unless the daemon has findings about them, so it also works before a start.
func certificates(c check, s *config.Settings) {
	if uses := s.Certificates(); len(uses) > 0 && !c.hasFindings() {
		c.report.addAll(certs.Check(uses, time.Now()))
		c.okUnlessFound("all are valid, and none expires soon")
	}
}

// addAll adds findings of any kind, including kinds that only a newer daemon knows.
func (r *report) addAll(findings []yr.Finding) {
	for _, f := range findings {
		s := warning
		if f.Problem {
			s = problem
		}
		r.on(f.Check).add(s, f.Found, f.Advice)
	}
}

func (c check) hasFindings() bool {
	return slices.ContainsFunc(c.report.Findings, func(f finding) bool { return f.Check == c.name })
}

func (c check) okUnlessFound(text string) {
	if !c.hasFindings() {
		c.ok("%s", text)
	}
}

func secondLevel(c check, v yr.SecondLevelView) {
	where := strings.TrimSpace(v.Kind + " " + v.Place)
	switch {
	case v.Kind == "": // only a running node knows
	case v.Error != "":
		c.add(problem, where+": "+v.Error, "make it usable again; until then write-through fails")
	case v.Unsaved > 0:
		c.add(warning, fmt.Sprintf("%d written-back values could not be saved in the %s", v.Unsaved, where), "write them again; the node's log names their keys")
	case v.Kind == "none":
		c.add(warning, "there is none, so no key outlives memory", "leave out l2_cache_type=none, or name ds_worker.args.sfs_path or a bucket")
	case v.Kind == "directory" && datadir.Risk(v.Place) != "":
		c.add(warning, where+" may not last: "+datadir.Risk(v.Place), "name a lasting one in ds_worker.args.sfs_path")
	default:
		c.ok("write-through and write-back keys are kept in the %s", where)
	}
}

// usesTLS reports whether the node's ports are encrypted, or would be after a start.
func (n node) usesTLS() bool {
	s := n.settings
	token := s.Token
	if token == "" { // the node does not run
		token, _ = cli.ReadToken(filepath.Join(s.DataDir, "token"))
	}
	return s.TLS.Enabled || s.TLSFromToken || certs.RequiresTLS(token) || n.pid == 0 && editionBringsTLS(s)
}

func encryption(c check, n node, cluster edition.Edition) {
	s := n.settings
	switch {
	case s.Data != nil: // workers of dscli have no TLS to turn on
	case n.usesTLS():
		c.ok("the node's ports use TLS")
	case net.ParseIP(s.HostIP).IsLoopback():
		c.ok("none is needed, because the node listens only at %s", s.HostIP)
	default:
		c.add(warning, "TLS is off, so tokens, code and data travel to "+s.HostIP+" unencrypted",
			"start every node with --tls, unless no one else can read this network"+editionAdvice(s, cluster, edition.TLS))
	}
}

func access(c check, s *config.Settings, cluster edition.Edition) {
	switch {
	case s.Insecure:
		c.add(warning, "no token is asked for: whoever reaches "+s.HostIP+" may do everything", "start without --insecure; give a worker of the data system --system_secret_key")
	case s.AsksLocalUsersForToken(cluster) || s.Data != nil:
		c.ok("requests over TCP need the token, except health checks and public functions")
	default:
		c.add(warning, "the node's user and root may run jobs without the token, and so may the clients of a tunnel or proxy that they start here",
			"on a server set values.frontend.enable_function_token_auth=true, and publish only values.frontend.public_port"+
				editionAdvice(s, cluster, edition.LocalToken))
	}
	if s.Ports.Public.Chosen {
		c.ok("values.frontend.public_port is open, and is the only port to publish")
	}
	if s.HasGuests() {
		c.ok("users %q and groups %q may use the node's socket without the token", s.AllowedUsers, s.AllowedGroups)
	}
}
