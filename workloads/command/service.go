package command

// The host of a service's command. workloads/services/DESIGN.md describes the methods, and
// sdk/python/yr/_workloads/services/command.py is its plain counterpart.

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	loopback         = "127.0.0.1"
	probeInterval    = 20 * time.Millisecond
	minProbeTimeout  = 200 * time.Millisecond
	probeTimeout     = 5 * time.Second
	maxCheckPause    = time.Second     // between two requests for the ready path
	defaultMinUptime = 5 * time.Second // a command without a port counts as started once it has run this long
	quotedBytes      = 1000            // of the command's error output in a failure
	socketNameLen    = 32
)

var errNotListening = errors.New("nothing listens")

type service struct {
	command, readyPath string
	listens            bool
	errorOutput        tail
	deadline           deadline
	startOnce          func() map[string]any
	running            atomic.Pointer[process] // nil before the start, and from the shutdown on
}

func (s *service) construct(args arguments) error {
	s.errorOutput.log, s.errorOutput.limit = os.Stderr, quotedBytes
	s.startOnce = sync.OnceValue(s.start)
	return args.decode(&s.command, &s.readyPath, &s.listens)
}

func (s *service) call(method string, args arguments) (any, error) {
	found := map[string]any{"interface": "background", "node": os.Getenv("NODE_ID"), "sticky": s.listens}
	if s.listens {
		found["interface"] = "http"
	}
	switch method {
	case "inspect":
	case "start":
		maps.Copy(found, s.startOnce())
	case "clock":
		return clock(), nil
	case "run_until":
		return nil, s.deadline.move(args)
	case "check":
		var command string
		var seconds float64
		if err := args.decode(&command, &seconds); err != nil {
			return nil, err
		}
		return check(command, time.Duration(seconds)*time.Second)
	default:
		return nil, fmt.Errorf("a command's host has no method %.40q", method)
	}
	return found, nil
}

func (s *service) start() map[string]any {
	if s.listens && os.Getenv("YR_CONTAINER_RUNTIME") == "runsc" { // its sockets are not in the node's kernel
		return s.failure("load", "web applications are not offered under runsc; deploy a handler, or use runc")
	}
	port, err := exportFreePort()
	if err != nil {
		return s.failure("load", "%v", err)
	}
	p, err := startShell(s.command, "", &s.errorOutput, false)
	if err != nil {
		return s.failure("load", "%v", err)
	}
	s.running.Store(p)
	if failure := s.awaitReady(p, port); failure != nil {
		return failure
	}
	go s.exitWith(p)
	if !s.listens {
		return nil
	}
	return map[string]any{"socket": fmt.Sprintf("port%05s%s", port, rand.Text())[:socketNameLen], "secret": rand.Text()}
}

func exportFreePort() (string, error) {
	l, err := net.Listen("tcp4", loopback+":0")
	if err != nil {
		return "", err
	}
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return port, errors.Join(l.Close(), os.Setenv("PORT", port), os.Setenv("HOST", loopback))
}

// awaitReady returns a failure, or nil.
func (s *service) awaitReady(p *process, port string) map[string]any {
	limit := secondsIn("RUNTIME_INITIALIZER_TIMEOUT")
	patience := limit - min(time.Second/2, limit/4) // before the daemon gives up, with a better message
	minUptime := cmp.Or(secondsIn("YR_MIN_UPTIME"), defaultMinUptime)
	if !s.listens && !closedWithin(p.exited, min(minUptime, patience)) {
		return nil
	}
	pause := probeInterval
	for deadline := time.Now().Add(patience); s.listens && !closedWithin(p.exited, pause); {
		problem := s.probe(port, min(probeTimeout, max(time.Until(deadline), minProbeTimeout)))
		if problem == nil {
			return nil
		}
		if !errors.Is(problem, errNotListening) {
			pause = min(2*pause, maxCheckPause, time.Until(deadline))
		}
		if time.Now().After(deadline) {
			return s.failure("initializer", "the command was not ready within %.0f s: %v; "+
				"have it listen on %s:$PORT, or raise the initializer's timeout", limit.Seconds(), problem, loopback)
		}
	}
	p.end(0)
	advice := "correct the command"
	if p.exitCode() == 0 {
		advice = "it must stay in the foreground"
	}
	return s.failure("load", "the command exited with status %d before it was ready; %s", p.exitCode(), advice)
}

func (s *service) probe(port string, timeout time.Duration) error {
	address := net.JoinHostPort(loopback, port)
	conn, err := net.DialTimeout("tcp4", address, timeout)
	if err != nil {
		return fmt.Errorf("%w on port %s", errNotListening, port)
	}
	_ = conn.Close()
	if s.readyPath == "" {
		return nil
	}
	client := http.Client{
		Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	request, err := http.NewRequest(http.MethodGet, "http://"+address+s.readyPath, nil)
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "yr-health-check")
	if name := os.Getenv("YR_READY_HOST"); name != "" {
		request.Host = name
		request.Header.Set("X-Forwarded-Proto", "https")
	}
	response, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("%s gives no answer (%w)", s.readyPath, err)
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s answers with status %d", s.readyPath, response.StatusCode)
	}
	return nil
}

// failure returns the result of a failed start. workloads/services/errors.go lists the kinds.
func (s *service) failure(kind, format string, args ...any) map[string]any {
	message := fmt.Sprintf(format, args...)
	if printed, _ := s.errorOutput.from(0); len(printed) > 0 {
		message += ". It printed: " + strings.ToValidUTF8(strings.TrimSpace(string(printed)), "?")
	}
	return map[string]any{"failure": map[string]string{"kind": kind, "message": message}}
}

func (s *service) exitWith(p *process) {
	<-p.exited
	if s.running.Load() != nil {
		p.end(0)
		fmt.Fprintf(os.Stderr, "the command exited with status %d; its instance is replaced\n", p.exitCode())
		os.Exit(max(p.exitCode(), 1))
	}
}

func (s *service) shutdown() {
	if p := s.running.Swap(nil); p != nil {
		if grace := secondsIn("PRE_STOP_TIMEOUT"); !p.stopMainFirst(grace) {
			fmt.Fprintf(os.Stderr, "the command is killed %.0f s after SIGTERM; raise pre-stop-timeout if its jobs need longer\n", grace.Seconds())
		}
		p.end(0)
	}
}

func secondsIn(variable string) time.Duration {
	n, _ := strconv.Atoi(os.Getenv(variable)) // the service's owner sets a number
	return time.Duration(n) * time.Second
}
