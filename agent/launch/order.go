package launch

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"yr/agent/launch/language"
	"yr/agent/launch/protect"
	"yr/pkg/discovery"
	"yr/pkg/yr"
)

// What every worker is told, whatever its language.

// order is what a worker is told, before its language has its say.
func (l *Launcher) order(w *worker) language.Order {
	spec, a := &w.spec, w.account
	id := spec.Worker.String()
	env := map[string]string{"INSTANCE_ID": id, "YR_RUNTIME_ID": id, "YR_JOB_ID": string(spec.Job)}
	maps.Copy(env, spec.Env)
	if threads := spec.Threads(a.env); threads > 0 {
		env[language.ThreadsVariable] = strconv.Itoa(threads)
	}
	log, otherLogs := l.logPath(spec.Worker), ""
	if a.view.Load() != nil {
		log, otherLogs = filepath.Join(a.folders.logs, filepath.Base(log)), a.folders.home
	}
	if a.javaOptions != nil && l.opt.Tenants.Method() == protect.Landlock {
		a.passJavaOptions(env)
	}
	return language.Order{
		Worker: id, Token: spec.Token, Socket: l.opt.Socket,
		Out: log + ".out", Err: log + ".err", OtherLogs: otherLogs,
		Title: strings.TrimSpace(fmt.Sprintf("yr-worker %s %s %s", id, spec.Job, spec.Note)),
		Env:   env, Dir: spec.Dir, FallbackDir: l.fallbackDir(w),
		Paths: spec.Replacements.Apply(searchPath(slices.Concat(spec.CodePaths, spec.JobPaths), env)...),
	}
}

// passJavaOptions reaches the JVMs that a worker starts itself, which cannot write to /tmp under Landlock. A JVM reports
// this variable on stderr, so the other methods do without it.
func (a *account) passJavaOptions(env map[string]string) {
	const name = "JAVA_TOOL_OPTIONS"
	quoted := `"` + strings.Join(a.javaOptions, `" "`) + `"`
	env[name] = strings.TrimSpace(quoted + " " + cmp.Or(env[name], a.env[name]))
}

// useTenantSocket gives a plain worker its tenant's socket, and tells it which socket that replaces.
func (l *Launcher) useTenantSocket(tenant yr.Tenant, o *language.Order) error {
	if l.opt.SocketOf == nil {
		return nil
	}
	socket, err := l.opt.SocketOf(tenant)
	if socket != "" {
		o.Socket, o.Env[discovery.NodeSocketVariable] = socket, l.opt.Socket
	}
	return err
}

// logPath is the name of a worker's log files without .out and .err.
func (l *Launcher) logPath(id fmt.Stringer) string {
	return filepath.Join(l.opt.LogDir, "runtime-"+id.String())
}

// searchPath is where a worker looks for code before anything else: what openYuanrong's
// variables name, then its code paths.
func searchPath(codePaths []string, env map[string]string) []string {
	paths := strings.Split(env["LAYER_LIB_PATH"], ",")
	paths = append(paths, env["YR_FUNCTION_LIB_PATH"])
	if root := env["ENV_DELEGATE_DOWNLOAD"]; root != "" {
		paths = append(paths, importPaths(env, root)...)
	}
	unique := make([]string, 0, len(paths)+len(codePaths))
	for _, path := range append(paths, codePaths...) {
		if path != "" && !slices.Contains(unique, path) {
			unique = append(unique, path)
		}
	}
	return unique
}

// expandPaths replaces ${VAR} in what the loader reads by what the worker will see as VAR; a
// variable that is not set becomes empty.
func (a *account) expandPaths(spec *Spec) {
	for _, name := range []string{"LD_LIBRARY_PATH", "LD_PRELOAD"} {
		value := spec.Env[name]
		if !strings.Contains(value, "$") {
			continue
		}
		env := spec.Env
		spec.Env = maps.Clone(env)
		spec.Env[name] = os.Expand(value, func(variable string) string {
			if v, ok := env[variable]; ok && variable != name {
				return v
			}
			return a.env[variable]
		})
	}
}
