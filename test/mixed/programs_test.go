//go:build long

// This file runs the programs of a tenant, and judges and counts their reports.

package mixed

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"yr/test/harness"
)

// A tenant runs one program at a time.
type tenant struct {
	name      string
	language  string         // of its programs in the mode "work"
	token     string         // empty: its programs are clients of the data system
	folder    string         // where its programs record what they have written
	seed      uint64         // of its last program
	random    *rand.Rand     // chooses the nodes of its programs
	succeeded map[string]int // steps by kind; soak.mu protects it
}

// run runs the tenant's next program on a random node. programs/main.py has the modes.
func (s *soak) run(of *tenant, mode string) {
	of.seed++
	s.mu.Lock()
	for len(s.usable) == 0 {
		s.mu.Unlock()
		time.Sleep(100 * time.Millisecond)
		s.mu.Lock()
	}
	began, n := now(), s.usable[of.random.IntN(len(s.usable))]
	description, _ := json.Marshal(harness.JSON{
		"seed": of.seed, "tenant": of.name, "token": of.token, "folder": of.folder, "node": n.Name, "image": s.image,
		"nodes": s.nodes, "frontend": n.Host.Address + ":" + n.Session.ClusterInfo.ForJoin["frontend.port"],
		"usable": namesOf(s.usable), "language": of.language, "options": s.options,
		"authority": filepath.Join(n.Prefix, "data", "tls", "ca.crt"),
	})
	// Without the socket's name, a program whose node has just stopped would start a temporary cluster.
	program := n.Command("env", "YR_AGENT_SOCKET="+n.Session.Socket, "OPENBLAS_NUM_THREADS=1", harness.Python(s.t),
		filepath.Join(harness.Root(), "test", "mixed", "programs", "main.py"), mode, string(description))
	s.mu.Unlock()

	result := program.WaitFor(hang)
	j := judge{
		tenant: of.name, home: n.Name, masters: namesOf(s.Nodes[:s.masters]),
		secondHolders: s.has("second_holder"), events: s.history(),
	}
	var failures strings.Builder
	for _, r := range reportsOf(result, began) {
		s.count(of, r)
		if !j.explained(r) {
			fmt.Fprintf(&failures, "--- %s: %s %d, from %v to %v\n%s\n", r.Kind, r.Outcome, r.Code, r.Began, r.Ended, r.Text)
			failures.WriteString(j.describeUse(r))
			began = min(began, max(r.Began, r.Seen))
			s.summarize(r)
		}
	}
	if wrong := s.newWrongResults(); wrong != "" {
		fmt.Fprintf(&failures, "--- wrong results of either tenant\n%s", wrong)
	}
	if failures.Len() > 0 {
		s.fail(began, "program %d of %s on node %s\n%s--- its output\n%s", of.seed, of.name, n.Name, &failures, result.Err)
	}
}

// describeUse says which nodes the judge has considered.
func (j judge) describeUse(r report) string {
	text := fmt.Sprintf("it used the nodes %v; masters: %t; key: %v\n", r.Nodes, r.Masters, r.Key)
	for _, e := range j.events {
		if e.before.at != 0 && e.overlaps(max(r.Began, r.Seen), r.Ended) {
			text += fmt.Sprintf("before %v: slot on %v, value on %v, hosts on %v\n",
				e, e.before.slotHolders(r.Key), j.valueHolders(r, e), e.before.hosts[workload{j.tenant, r.Kind}])
		}
	}
	return text
}

// summarize keeps the last line of a report for the end of the test's output.
func (s *soak) summarize(r report) {
	text := strings.TrimSpace(r.Text)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unexplained = append(s.unexplained, fmt.Sprintf("%v %s: %s", r.Ended, r.Kind, text[strings.LastIndexByte(text, '\n')+1:]))
}

func (s *soak) newWrongResults() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	text, _ := os.ReadFile(s.wrongFile)
	text = text[s.wrongRead:]
	s.wrongRead += len(text)
	return string(text)
}

// reportsOf returns what a program has printed, and a further report if it did not end normally.
func reportsOf(result harness.Result, began instant) (reports []report) {
	end := report{Kind: "program", Outcome: "error", Began: began, Ended: now()}
	if result.Signal == syscall.SIGKILL {
		end.Outcome = "killed"
	}
	for line := range strings.Lines(result.Out) {
		var r report
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			r = end
			r.Text = "not a report: " + line
		}
		reports = append(reports, r)
	}
	if result.Code != 0 {
		end.Text = fmt.Sprintf("exit code %d, signal %d", result.Code, result.Signal)
		reports = append(reports, end)
	}
	return reports
}

func (s *soak) count(of *tenant, r report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r.Outcome {
	case "ok":
		of.succeeded[r.Kind]++
	case "error":
		s.unsuccessful[fmt.Sprint(r.Kind, "/", r.Code)]++
	default:
		s.unsuccessful[r.Kind+"/"+r.Outcome]++
	}
}

// nativeKinds are those of programs/native_kinds.py.
var nativeKinds = []string{"calls", "objects", "instances", "streams", "keys", "clients"}

// editionKinds are the EDITION_KINDS of programs/kinds.py.
var editionKinds = []string{"promises", "expiry", "locks"}

// withoutProgress returns the kinds of work that have never succeeded for some tenant.
func (s *soak) withoutProgress() (kinds []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, of := range s.tenants {
		for kind := range allowed {
			skipped := kind == "containers" && s.image == "" || slices.Contains(editionKinds, kind) && !s.has(editionOption)
			runs := (kind == "clients") == (of.token == "")
			inLanguage := of.language == "python" || slices.Contains(nativeKinds, kind)
			if of.succeeded[kind] == 0 && runs && inLanguage && !skipped {
				kinds = append(kinds, kind+" of "+of.name)
			}
		}
	}
	return kinds
}

// fail fails the test without ending it, and prints the seed and the faults from shortly before an instant on.
// It saves the nodes' logs at once, because they may be deleted before a long run ends.
func (s *soak) fail(since instant, format string, args ...any) {
	var faults strings.Builder
	for _, e := range s.history() {
		if e.overlaps(since-30, now()) {
			fmt.Fprintln(&faults, e)
		}
	}
	s.t.Errorf("FAILURE with SEED=%d: %s\n--- faults\n%s", s.seed, fmt.Sprintf(format, args...), &faults)
	dir := filepath.Join(harness.Root(), "build", "test", fmt.Sprintf("mixed-%d-%s-at-%v", s.seed, s.name, now()))
	s.copyLogs(dir)
	s.t.Logf("the nodes' logs until this failure are in %s", dir)
}
