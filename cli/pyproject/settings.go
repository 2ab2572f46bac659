package pyproject

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

// settings are the table [tool.yr], which docs/applications.md describes.
type settings struct {
	manifest     appspec.Manifest
	extras       []string
	exclude      []string
	requirements string // a file that replaces uv.lock and the dependencies
}

var (
	pythonVersion = regexp.MustCompile(`^3\.\d+$`)
	importName    = regexp.MustCompile(`^[\pL\pN_.-]+(:.+)?$`)
)

func readSettings(values map[string]any) (settings, error) {
	t := &table{path: "tool.yr", values: values, mistakes: new([]error)}
	t.text("name")
	s := settings{extras: t.texts("extras"), exclude: t.texts("exclude"), requirements: t.text("requirements")}
	for i, extra := range s.extras {
		s.extras[i] = normalize(extra)
	}
	m := &s.manifest
	m.Options, m.Secrets, m.ImportPaths, m.Entries = readOptions(t), t.texts("secrets"), t.texts("paths"), readEntries(t)
	m.Edition = readEdition(t)
	if current := t.flag("current_secrets"); t.values["current_secrets"] != nil {
		m.CurrentSecrets = &current
	}
	if version := t.text("python"); pythonVersion.MatchString(version) {
		m.Runtime = "python" + version
	} else if version != "" {
		t.fail("python", `must be a minor version, such as "3.12"`)
	}
	m.Build, m.Release = t.script("build"), t.script("release")
	m.Lasting, m.LastingNode = t.texts("lasting"), yr.Node(t.text("lasting-node"))
	services, schedules := t.child("services"), t.child("schedules")
	for _, name := range services.keys() {
		m.Services = append(m.Services, readService(name, services.child(name)))
	}
	for _, name := range schedules.keys() {
		m.Schedules = append(m.Schedules, readSchedule(name, schedules.child(name)))
	}
	readTriggers(t.child("triggers"), m)
	t.rejectUnknown()
	return s, errors.Join(*t.mistakes...)
}

// readOptions reads the keys that the application and each of its parts have.
func readOptions(t *table) appspec.Options {
	o := appspec.Options{CPU: t.amount("cpu"), Memory: t.size("memory"), Image: t.text("image"), Env: t.variables("env")}
	resources, gpu := t.child("resources"), t.amount("gpu")
	if resources.values == nil && t.values["gpu"] == nil {
		return o
	}
	o.Resources = map[string]float64{} // even an empty map replaces the application's resources
	for _, name := range resources.keys() {
		o.Resources[name] = resources.amount(name)
	}
	if gpu > 0 {
		o.Resources[yr.AnyGPU] = gpu
	}
	return o
}

func readEntries(t *table) (entries []appspec.Entry) {
	configured := t.child("parts")
	for _, name := range t.texts("modules") {
		checkImportName(t, "modules", name)
		if !slices.Contains(configured.keys(), name) {
			entries = append(entries, appspec.Entry{Name: name})
		}
	}
	for _, name := range configured.keys() {
		checkImportName(t, "parts", name)
		part := configured.child(name)
		entry := appspec.Entry{Name: name, Options: readOptions(part)}
		entry.Processes = part.count("processes")
		part.rejectUnknown()
		entries = append(entries, entry)
	}
	return entries
}

func checkImportName(t *table, key, name string) {
	module, _, _ := strings.Cut(name, ":")
	if !importName.MatchString(name) || strings.HasSuffix(module, ".py") {
		t.fail(key, `has %q; write the name by which Python imports it, such as "shop.orders" or "shop.web:app"`, name)
	}
}

func readService(name string, t *table) appspec.Service {
	entry := t.text("entry")
	module, _, hasObject := strings.Cut(entry, ":")
	function := func(key string) string {
		name := t.text(key)
		if name != "" && !strings.ContainsAny(name, ".:") {
			return module + "." + name
		}
		return strings.Replace(name, ":", ".", 1)
	}
	s := appspec.Service{Name: name, Handler: strings.Replace(entry, ":", ".", 1), Options: readOptions(t), Hosts: t.texts("hosts")}
	s.Settings = yr.Service{
		Command: t.text("command"), ReadyPath: t.text("ready-path"), NoPort: t.flag("no-port"), Public: t.flag("public"),
		ReadyCommand: t.text("ready-command"), ReadyEvent: t.text("ready-event"), MinUptime: t.seconds("min-uptime"),
		Instances: yr.Bounds{Min: t.count("min"), Max: t.count("max")}, Concurrency: t.count("concurrency"),
		Timeout: t.seconds("timeout"), IdleTime: t.seconds("idle-time"),
		QueueTimeout: t.seconds("queue-timeout"), QueueLength: t.count("queue-length"), Affinity: t.text("affinity"),
		Initializer: function("initializer"), InitTimeout: t.seconds("initializer-timeout"),
		PreStop: function("pre-stop"), PreStopTimeout: t.seconds("pre-stop-timeout"),
		Idempotent: t.flag("idempotent"), Sessions: t.flag("sessions"), Contexts: t.flag("session-contexts"),
	}
	s.Settings.Once, s.StartEarly = t.flag("once"), t.flag("start-early")
	if buffer := t.flag("buffer"); t.values["buffer"] != nil {
		s.Settings.Buffer = &buffer
	}
	if files := t.variables("files"); len(files) > 0 {
		s.Settings.Files = files
	}
	switch isCommand := s.Settings.Command != ""; {
	case isCommand && entry != "":
		t.fail("entry", "and command exclude each other; remove one")
	case !isCommand && !hasObject:
		t.fail("entry", `must be MODULE:OBJECT, such as "shop.web:app", unless the service has a command`)
	case !isCommand:
		checkImportName(t, "entry", entry)
	}
	t.rejectUnknown()
	return s
}

func readSchedule(name string, t *table) appspec.Schedule {
	s := appspec.Schedule{
		Name: name, Task: t.text("task"), Cron: t.text("cron"), Command: t.script("command"), Timeout: t.seconds("timeout"),
		Args: asJSON[[]any](t, "args", "a list"), Kwargs: asJSON[map[string]any](t, "kwargs", "a table"),
	}
	if overlap := t.flag("overlap"); t.values["overlap"] != nil {
		s.Overlap = &overlap
	}
	if s.Task+s.Command == "" || s.Cron == "" {
		t.fail("task", `and cron are both needed, such as task = "shop.orders:report" and cron = "0 6 * * *"; `+
			"command can take the place of task")
	}
	t.rejectUnknown()
	return s
}
