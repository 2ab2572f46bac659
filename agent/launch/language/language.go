// Package language is what the launcher asks of a language: how a worker process of it is
// made, kept warm, forked, and told what to load.
//
// Every language says what a worker is told (Language). One whose processes are slow to
// start also has a template, from which workers are forked (Forked), or spares (Ahead). One
// with packages of its own installs them (Installer).
package language

import (
	"context"
	"os"
	"os/exec"
	"runtime"

	"yr/pkg/share"
	"yr/pkg/yr"
)

// Language makes the workers of one language. Its methods are safe for concurrent use; only
// those that say so may take their time.
type Language interface {
	// Name is what functions call it, "python" for one.
	Name() string

	// Open is called once, before everything else.
	Open(h Host)

	// Order completes what the worker of spec is told. An error says why there can be none.
	Order(spec *Spec, o *Order) error
}

// Forked is a language whose workers are forked from a warm process, the template.
type Forked interface {
	Language

	// Template says which one forks the worker of spec.
	Template(spec *Spec) Template

	// Explain turns the failure of a program to become a template into what a user can do.
	Explain(f Failure) error
}

// Installer is a language that installs packages for its workers.
type Installer interface {
	Language

	// Install has the packages there, which may take minutes, and changes spec to use them.
	// tell hears how far it is. They stay as long as a process has the file open; nil: for ever.
	Install(ctx context.Context, spec *Spec, p Packages, tell func(line string)) (*os.File, error)

	// Tidy removes packages that nobody has used for long. It is called now and then.
	Tidy()
}

// Matcher is a language whose code only travels between equal versions.
type Matcher interface {
	Language

	// Match finds what runs the code of a program on another machine, which has that interpreter
	// and version there. It may take seconds.
	Match(ctx context.Context, interpreter, version string) string
}

// Host is what languages know of the launcher.
type Host struct {
	Env map[string]string // what processes inherit; not to be changed

	JavaOptions []string // what a JVM needs in the workers' account

	// Run runs a command to its end, in a session of its own, and kills all of it when ctx ends.
	Run func(ctx context.Context, cmd *exec.Cmd) error

	// Do runs f with the workers' rights to files, which Install, Tidy, Program and the function of Go already have.
	Do func(f func() error) error

	// Tenant pays for installed packages in Disk, which is nil for the node's own account.
	Tenant yr.Tenant
	Disk   *share.Meter

	// Go runs f in a goroutine that the launcher waits for when it closes.
	Go func(f func())
}

// Spec describes one worker.
type Spec struct {
	Worker      yr.ID
	Token       string // proves to the agent that this process is the worker it asked for
	Job         yr.Job
	Tenant      yr.Tenant
	NeedsHost   string           // options that only a plain process can have, such as "ports"; empty: none
	Devices     map[string][]int // the numbers of its cards, by resource
	Language    string           // empty: the launcher's first
	Interpreter string           // path or name of the program that runs the language; empty: the language's default
	Runtime     string           // what the registered function says that it runs, "java17" for one; empty: nothing
	Handler     string           // what runs in the worker, as its language reads it; mostly empty: functions say it
	Env         map[string]string
	Dir         string       // working directory; the logs' if it cannot be entered
	CodePaths   []string     // where the code lies that runs, first first
	JobPaths    []string     // where the program that calls has its own; a loader of another language may find nothing there that it can use
	Note        string       // for people: "pool", "instance <id>"
	RuntimeEnv  string       // a RuntimeEnv as JSON; empty: nothing is to be made first
	Class       string       // of the instance that it hosts; for people who read what it prints
	Need        yr.Resources // what it takes of the node: a heap that has to be given a size fits into its memory
	Connecting  int          // other workers that have yet to connect, and so to take their descriptors

	QualifiedClass  string  // Class with its module
	Node            yr.Node // this node
	Version         string  // of the driver's language, such as "3.12.1"; may be empty
	DriverElsewhere bool    // Interpreter is a path of another machine

	Replacements Replacements // the launcher sets them

	// DeferWeight leaves a plain worker without limits an ordinary process for the CPU, until ApplyWeight.
	DeferWeight bool
}

// ThreadsVariable is read by OpenMP, and by every BLAS for which no variable of its own is set.
const ThreadsVariable = "OMP_NUM_THREADS"

// Threads is how many threads the numeric libraries of a worker are to have: one for each whole core that it
// reserved and the machine has, at least one. It is 0 if a number is set for the worker, or in what it inherits.
func (s *Spec) Threads(inherited map[string]string) int {
	if s.Env[ThreadsVariable] != "" || inherited[ThreadsVariable] != "" {
		return 0
	}
	return max(1, min(int(s.Need[yr.CPU].Float()/1000), runtime.NumCPU()))
}

// Order is what a worker is told: by its template, as JSON, or by the launcher itself.
type Order struct {
	Worker      string            `json:"worker"`
	Token       string            `json:"token"`
	Socket      string            `json:"socket"` // where it opens its session
	Out         string            `json:"out"`
	Err         string            `json:"err"`
	Env         map[string]string `json:"env"`
	Dir         string            `json:"dir"`
	FallbackDir string            `json:"fallback_dir"`
	Paths       []string          `json:"paths"` // where it looks for code
	Title       string            `json:"title"` // what ps shows

	// Command is the program that is the worker, with its arguments. With one, no template is asked.
	Command []string `json:"-"`

	// OtherLogs is the folder for crash reports and libraries' logs, if the worker cannot create files beside Out.
	OtherLogs string `json:"-"`

	// QuoteOutput adds the worker's last output to what callers are told of its death: native
	// code has no other way to say why it crashed.
	QuoteOutput bool `json:"-"`
}

// Template is what a template process is made from. Equal keys fork interchangeable workers.
type Template struct {
	Key      string
	Ordinary bool     // no special environment: it is kept although idle
	Programs []string // tried in order; the first that comes up is the one
	// Args follow the program: control is the descriptor on which it reads orders, and preload
	// whether it may load what workers are likely to need. Descriptors that it must keep come last.
	Args func(control int, preload bool) []string
	Env  []string
}

// Failure is a program that did not become a template.
type Failure struct {
	Program string // empty: there is none to try
	Why     string // "exit code 1", "no such file"
	Words   string // the end of what it wrote to standard error
	Killed  int    // so many times a signal ended it, in a row: another try may go well
}

// Packages are what users want installed beside their code, in the words of runtime_env.
type Packages struct {
	Pip   []string `json:"pip,omitempty"` // requirements and options of `pip install`
	Conda *Conda   `json:"conda,omitempty"`
	UV    string   `json:"uv,omitempty"` // the path of a pyproject.toml
}

// None reports whether nothing is asked for.
func (p *Packages) None() bool { return len(p.Pip) == 0 && p.Conda == nil && p.UV == "" }

// Conda names an environment, or has the text of the file that describes one.
type Conda struct {
	Home string `json:"home"`
	Name string `json:"name,omitempty"`
	File string `json:"file,omitempty"`
}
