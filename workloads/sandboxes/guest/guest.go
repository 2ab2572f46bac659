// Package guest is process 1 of a sandbox. It serves commands, files and terminals over HTTP, on connections that travel
// in the calls of its instance.
//
// The guest has no right that the sandbox's commands lack, and nothing outside the sandbox trusts it.
package guest

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unicode/utf8"
)

// The variables with which a sandbox's creator configures the guest. Commands do not inherit them.
const (
	TicketVariable = "YR_SANDBOX_TICKET" // is returned by the action "describe"
	MemoryVariable = "YR_SANDBOX_MEMORY" // the limit in MB, for messages
	// KeptVariable is set if the node keeps the sandbox's disk.
	KeptVariable = "YR_SANDBOX_KEPT"
	// InterruptedVariable says why the previous run has ended, if commands may have been running then.
	InterruptedVariable = "YR_SANDBOX_INTERRUPTED"
)

const (
	maxResponses = 64 // that are kept for repeated requests
	spareThreads = 8
	// softMemoryLimit makes the collector return the memory of large responses, which counts against the sandbox.
	softMemoryLimit = 48 << 20
)

// Request asks for an action.
type Request struct {
	Action    string `json:"action"`
	Args      any    `json:"args"`
	RequestID string `json:"requestId,omitempty"`
}

// arguments are those of all actions.
type arguments struct {
	CommandID   string  `json:"command_id"`
	SessionID   string  `json:"session_id"`
	WantStdin   bool    `json:"want_stdin"`
	NoStdin     bool    `json:"no_stdin"`      // the input is /dev/null
	Modified    float64 `json:"modified_time"` // in Unix seconds; 0: unchanged
	WaitTimeout float64 `json:"wait_timeout"`
	OldPath     string  `json:"old_path"`
	NewPath     string  `json:"new_path"`

	Cmd, Command, Cwd, Shell, Path, Data, Terminal string
	Argv                                           []string
	Envs                                           map[string]string
	Timeout                                        float64 // seconds; 0: none
	PID, Depth                                     int
	Mode                                           os.FileMode
	Rows, Columns                                  uint16
	EOF, Close, Kill                               bool
}

type result = map[string]any

// codedError has a code that the client turns into an exception.
type codedError struct{ code, text string }

func (e *codedError) Error() string { return e.text }

type guest struct {
	imageDir, digest, ticket, memoryMB string
	entrypoint                         []string
	children                           children
	actions                            map[string]func(*arguments) (result, error)
	shells, attached                   sync.Map    // *shell and *attachment, by ID
	restored                           atomic.Bool // a snapshot has been applied
	unsaved                            atomic.Bool // the results of commands could not be written to the disk
	ending                             atomic.Bool // all processes have been asked to end
	kept                               bool        // see KeptVariable
	interrupted                        string      // see InterruptedVariable
	resolver                           string      // resolverFiles at the start
	tunnels                            *tunnels

	mu        sync.Mutex
	commands  []*command  // oldest first
	responses []*response // likewise
}

type response struct {
	requestID string
	get       func() result
	size      int // of the output in the result, once that is known
}

// Main serves a sandbox until its node ends it. The arguments are the directory of the unchanged image, the image's
// digest, and its entrypoint as JSON.
func Main(args []string) error {
	if len(args) != 3 || os.Getpid() != 1 {
		return errors.New("this program runs only as the first process of a sandbox")
	}
	g := &guest{imageDir: args[0], digest: args[1], ticket: takeVariable(TicketVariable), memoryMB: takeVariable(MemoryVariable)}
	if err := json.Unmarshal([]byte(args[2]), &g.entrypoint); err != nil {
		return err
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT) // survive `kill 1`
	reserveThreads()
	g.children.reap()
	debug.SetMemoryLimit(softMemoryLimit)
	imageUser = parseUser(takeVariable(userVariable))
	g.kept, g.interrupted = takeVariable(KeptVariable) != "", takeVariable(InterruptedVariable)
	g.loadCommands()
	g.resolver = resolverFiles()
	_ = os.Remove("/tmp/.yr-placeholder") // it has kept gVisor from putting /tmp into memory
	t := &tunnels{guest: g, accepted: make(chan net.Conn), used: make(chan struct{}, 1), lastUsed: time.Now()}
	g.tunnels = t
	go func() { _ = (&http.Server{Handler: g.routes(), ReadHeaderTimeout: time.Minute}).Serve(t) }()
	return serveNode(t)
}

func takeVariable(name string) string {
	value := os.Getenv(name)
	_ = os.Unsetenv(name)
	return value
}

// reserveThreads starts idle threads. Go aborts if it needs a new one while commands have filled the process table.
func reserveThreads() {
	runtime.GOMAXPROCS(1)
	var locked sync.WaitGroup
	locked.Add(spareThreads)
	for range spareThreads {
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
		}()
	}
	locked.Wait()
}

func (g *guest) routes() http.Handler {
	workDir, _ := os.Getwd() // the runtime has just entered it
	g.actions = map[string]func(*arguments) (result, error){
		"describe": func(*arguments) (result, error) {
			return result{
				"ticket": g.ticket, "digest": g.digest, "node": os.Getenv("NODE_ID"), "restored": g.restored.Load(),
				"kept": g.kept, "workdir": workDir,
			}, nil
		},
		"keepalive": func(*arguments) (result, error) { return nil, nil },
		"process.capabilities": func(*arguments) (result, error) {
			return result{"protocol_version": 1, "capabilities": []string{"stable-command-id", "recoverable-command-result", "multiplexed-command-watch"}}, nil
		},
		"process.exec": g.execCommand, "process.start": g.startCommand, "process.get": g.getCommand, "process.list": g.listCommands,
		"process.kill": g.killCommand, "process.send_stdin": g.sendStdin,
		"entrypoint.start": g.startEntrypoint, "entrypoint.poll": g.pollEntrypoint,
		"shell.create": g.createShell, "shell.run": g.inShell((*shell).run), "shell.poll": g.inShell((*shell).poll), "shell.close": g.closeShell,
		"attach.start": g.attach, "attach.input": g.attachedInput, "attach.output": g.attachedOutput,
		"file.list": listFiles, "file.stat": statFile, "file.exists": fileExists, "file.make_dir": makeDir, "file.remove": removeFile, "file.rename": renameFile,
		"file.link": makeLink, "file.set_attributes": setAttributes,
	}
	mux := http.NewServeMux()
	mux.Handle("POST /invoke", jsonHandler(g.invoke))
	mux.Handle("POST /upload", jsonHandler(upload))
	mux.Handle("GET /upload/status", jsonHandler(uploadStatus))
	mux.Handle("POST /upload/commit", jsonHandler(commitUpload))
	mux.Handle("POST /changes", jsonHandler(g.applyChanges))
	mux.HandleFunc("GET /changes", g.exportChanges)
	mux.HandleFunc("GET /freeze", g.freeze)
	mux.HandleFunc("GET /download", download)
	mux.HandleFunc("GET /terminal", g.terminal)
	return mux
}

func jsonHandler(f func(*http.Request) (result, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		if err != nil {
			fail(w, err)
			return
		}
		writeResult(w, v)
	}
}

// writeResult encodes output in pieces, because the JSON of binary data is six times as large.
func writeResult(w io.Writer, v result) {
	out := bufio.NewWriterSize(w, MaxData)
	separator := ""
	_ = out.WriteByte('{')
	for key, value := range v {
		fmt.Fprintf(out, "%s%q:", separator, key)
		separator = ","
		text, isText := value.(string)
		if !isText {
			_ = json.NewEncoder(out).Encode(value)
			continue
		}
		_ = out.WriteByte('"')
		for text != "" {
			n := min(len(text), MaxData)
			for n < min(len(text), MaxData+utf8.UTFMax) && !utf8.RuneStart(text[n]) {
				n++
			}
			quoted, _ := json.Marshal(text[:n])
			_, _ = out.Write(quoted[1 : len(quoted)-1])
			text = text[n:]
		}
		_ = out.WriteByte('"')
	}
	_ = out.WriteByte('}')
	_ = out.Flush()
}

func fail(w http.ResponseWriter, err error) {
	status := http.StatusBadRequest
	if errors.Is(err, os.ErrNotExist) {
		status = http.StatusNotFound
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(result{"error": err.Error()})
}

// invoke runs an action. The action's own failure is part of its result.
func (g *guest) invoke(r *http.Request) (result, error) {
	var args arguments
	request := Request{Args: &args}
	if err := json.NewDecoder(r.Body).Decode(&request); err != nil {
		return nil, err
	}
	action := g.actions[request.Action]
	if action == nil {
		return nil, fmt.Errorf("the action %.80q is not offered; docs/sandboxes.md lists what is", request.Action)
	}
	if request.Action == "process.get" || request.Action == "shell.poll" || request.Action == "file.list" {
		request.RequestID = "" // these change nothing, and their results are large
	}
	return g.once(request.RequestID, func() result {
		v, err := action(&args)
		if v == nil {
			v = result{}
		}
		if err != nil {
			v["error"] = err.Error()
		}
		if coded, ok := errors.AsType[*codedError](err); ok {
			v["error_code"] = coded.code
		}
		return v
	})(), nil
}

// once returns a function that gives the first result for a request's ID.
func (g *guest) once(requestID string, run func() result) func() result {
	if requestID == "" {
		return run
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.responses {
		if r.requestID == requestID {
			return r.get
		}
	}
	r := &response{requestID: requestID}
	r.get = sync.OnceValue(func() result {
		v := run()
		g.boundResponses(r, v)
		return v
	})
	g.responses = append(slices.Delete(g.responses, 0, max(0, len(g.responses)+1-maxResponses)), r)
	return r.get
}

// boundResponses records the size of a new result, and forgets the oldest output beyond maxTotalOutput.
func (g *guest) boundResponses(newest *response, v result) {
	g.mu.Lock()
	defer g.mu.Unlock()
	stdout, _ := v["stdout"].(string)
	stderr, _ := v["stderr"].(string)
	newest.size = len(stdout) + len(stderr)
	total := 0
	for _, r := range slices.Backward(g.responses) {
		total += r.size
		if total > maxTotalOutput && r.size > 0 {
			r.size, r.get = 0, forgottenResult
		}
	}
}

func forgottenResult() result {
	const text = "this request has been run already, and its output is no longer kept"
	return result{"exit_code": -1, "stderr": text, "error": text}
}

func seconds(n float64) time.Duration { return time.Duration(min(n, 1e9) * float64(time.Second)) }

// timeout is the time that a command may take.
func (a *arguments) timeout() time.Duration { return seconds(cmp.Or(max(a.Timeout, 0), 1e9)) }
