package yr

// A program that is its own worker: its executable, and the point at which a worker leaves main.

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"

	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
	"yr/sdk/go/session"
)

const (
	programVariable   = "YR_GO_PROGRAM"
	ownWorkerVariable = "YR_GO_WORKER" // the node has started the executable that programVariable names
	workerVariable    = "YR_WORKER_ID"
	tokenVariable     = "YR_WORKER_TOKEN" //nolint:gosec // its name
)

var mainCalled atomic.Bool

// Main runs the program's own logic, unless a node has started this process as a worker. A worker serves calls
// instead, and exits. Whatever comes before Main runs in every worker, which has no command-line arguments.
//
// Main must be called directly from main, or from TestMain:
//
//	func TestMain(m *testing.M) { yr.Main(func() { m.Run() }) }
func Main(logic func()) {
	var caller [1]uintptr
	frame, _ := runtime.CallersFrames(caller[:runtime.Callers(2, caller[:])]).Next()
	if frame.Function != "main.main" && !strings.HasSuffix(frame.Function, ".TestMain") {
		panic("yr.Main is called from " + frame.Function + ", which a worker may not reach; call it from main or TestMain")
	}
	mainCalled.Store(true)
	if os.Getenv(tokenVariable) != "" {
		exit(runWorker())
	}
	defer session.StopTemporary()
	logic()
}

// exit ends a worker. The node quotes the error to the callers.
func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "yr: the Go worker ends:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// exitIfStrayWorker ends a worker that has run into the program's own logic.
func exitIfStrayWorker() {
	if os.Getenv(tokenVariable) != "" && os.Getenv(ownWorkerVariable) != "" {
		exit(core.E("open", core.UserCodeLoad,
			"the program calls yr.Open before yr.Main; move its logic into the argument of yr.Main"))
	}
}

// nameProgram puts the executable of a job's Go workers into its variables, if it has one.
func nameProgram(hello *wirepb.Hello, named string) (err error) {
	var path string
	switch {
	case named != "":
		path, err = checkedProgram(named)
	case mainCalled.Load() && len(registered) > 0 && runtime.GOOS == "linux":
		path, err = os.Executable()
	default:
		return nil
	}
	env := map[string]string{}
	maps.Copy(env, hello.GetEnvVars())
	env[programVariable], hello.EnvVars = path, env
	return core.Wrap("Options.Program", core.ParamInvalid, err)
}

// checkedProgram returns the absolute path of an executable, unless that would run its own logic as a worker.
func checkedProgram(path string) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	// The linker keeps this name only in programs that call Main. A constant would also be in those that call Open.
	marker := reflect.TypeFor[worker]().PkgPath() + ".runWorker"
	if !bytes.HasPrefix(content, []byte("\x7fELF")) || !bytes.Contains(content, []byte(marker)) {
		return "", fmt.Errorf("%s is no Linux executable that calls yr.Main; build one with GOOS=linux", path)
	}
	return filepath.Abs(path)
}

// ownCode is where the workers find the Go functions of a client's program.
type ownCode struct {
	program           string // the path that the driver has named
	function, handler string // of a worker that belongs to a registered function
}

// locate completes the options of a Go function or instance that names no code. The program is repeated there,
// because an instance's options outlive its job.
func (c *Client) locate(language Language, o *wirepb.Options) error {
	namesCode := o.GetFunction() != "" || o.GetHandler() != "" || o.GetEnvVars()[programVariable] != ""
	if language != Go || namesCode {
		return nil
	}
	o.Function, o.Handler = c.own.function, c.own.handler
	switch welcome := c.session.Welcome(); {
	case c.own.program == "" && runtime.GOOS != "linux":
		return core.E("call", core.UserCodeLoad,
			"workers run on Linux; build the program with GOOS=linux, and name that file in Options.Program")
	case c.own.program == "":
		return nil
	case welcome.GetEdition() == "":
		return core.E("call", core.VersionMismatch, "node %s runs yr %s, which cannot start a Go program's workers; upgrade all nodes",
			welcome.GetNode(), welcome.GetServerVersion())
	}
	env := map[string]string{programVariable: c.own.program}
	maps.Copy(env, o.GetEnvVars())
	o.EnvVars = env
	return nil
}
