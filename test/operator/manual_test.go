//go:build long

package operator

// Runs the commands that the manual prints, and lets a machine fail meanwhile.

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// outage is how long a failed machine stays off unless the command ends earlier. Others take it for unreachable after 5 s.
const outage = 8 * time.Second

var (
	consoleBlock = regexp.MustCompile("(?s)```console\n(.*?)\n```")
	// namesOfRoles matches what stands for a machine in a command.
	namesOfRoles = regexp.MustCompile(`\b10\.0\.0\.[1-5]\b|\b(m[1-3]|a1)\b`)
	addressRoles = map[string]string{"10.0.0.1": "m1", "10.0.0.2": "m2", "10.0.0.3": "m3", "10.0.0.4": "a1", "10.0.0.5": "spare"}
	// isDone matches the errors of a repeated command whose first run has finished unseen.
	isDone = regexp.MustCompile(`is no master of this cluster|is in use: it holds|belongs to a running daemon|is running already|no tenant`)
)

// failure is a loss of power during a command.
type failure struct {
	skip  int           // how many lines pass first
	after time.Duration // from the command's start; negative: before it
	// isLocal limits it to the command's own machine, for procedures in which the others could not start again.
	isLocal bool
}

// block returns the lines of a block of commands below a heading.
func (l *life) block(page, heading string, index int) []string {
	text, err := os.ReadFile(filepath.Join(harness.Root(), "docs", page))
	require.NoError(l.t, err)
	_, section, _ := strings.Cut(string(text), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	blocks := consoleBlock.FindAllStringSubmatch(section, -1)
	require.Greater(l.t, len(blocks), index, "%s has no such block below %q", page, heading)
	return strings.Split(blocks[index][1], "\n")
}

// follow runs lines with their prompts, and returns what they have printed.
func (l *life) follow(lines ...string) (printed string) {
	for _, line := range lines {
		printed += l.runLine(line, func(_ *machine, command string) string { return command })
	}
	return printed
}

// followWithUsualStarts is follow for steps that say "with the same command as before". options are added to the starts
// for which the manual has them.
func (l *life) followWithUsualStarts(lines []string, options string) {
	for _, line := range lines {
		l.runLine(line, func(m *machine, command string) string {
			switch {
			case !strings.HasPrefix(command, "yr start"):
				return command
			case options != "" && strings.HasSuffix(command, options):
				return m.start + " " + options
			}
			return m.start
		})
	}
}

// command is one command on one machine.
type command struct {
	*machine
	text    string
	program *harness.Program
}

// runLine runs a line on all machines of its prompt at once. A command that has met a failure is repeated until it succeeds.
func (l *life) runLine(line string, adapt func(*machine, string) string) (printed string) {
	prompt, text, _ := strings.Cut(line, "$ ")
	if prompt == "" {
		prompt = "m1"
	}
	var commands []*command
	for name := range strings.FieldsSeq(prompt) {
		m := l.roles[name]
		commands = append(commands, &command{machine: m, text: adapt(m, l.fillIn(text))})
	}
	victim, after := l.drawVictim(commands)
	if after < 0 {
		l.powerOff(victim)
	}
	for _, c := range commands {
		l.begin(c)
	}
	if victim == nil {
		return l.finish(commands, false)
	}
	if after >= 0 {
		commands[0].program.Pause(int(after.Milliseconds()))
		l.powerOff(victim)
	}
	commands[0].program.Pause(int(outage.Milliseconds()))
	if own := slices.IndexFunc(commands, func(c *command) bool { return c.machine == victim }); own >= 0 {
		switch c := commands[own]; {
		case strings.HasPrefix(c.text, "yr stop"):
			commands = slices.Delete(commands, own, own+1)
			return l.finish(commands, true)
		case strings.HasPrefix(c.text, "yr start"):
			c.program.Wait()
			l.begin(c) // also if it has succeeded
			return l.finish(commands, true)
		case !victim.wasRunning:
			return l.finish(commands, true)
		}
	}
	l.restart(victim)
	return l.finish(commands, true)
}

// drawVictim returns the machine that fails during a line, or nil.
func (l *life) drawVictim(commands []*command) (victim *machine, after time.Duration) {
	f := l.failure
	if f == nil {
		return nil, 0
	}
	if f.skip--; f.skip >= 0 {
		return nil, 0
	}
	l.failure = nil
	victim, after = pick(l, commands).machine, max(f.after, 0)
	others := slices.DeleteFunc(l.running(), func(m *machine) bool {
		return slices.ContainsFunc(commands, func(c *command) bool { return c.machine == m })
	})
	if !f.isLocal && len(others) > 0 && l.rand.IntN(3) > 0 {
		victim, after = pick(l, others), f.after
	}
	victim.wasRunning = victim.isRunning
	return victim, after
}

func (l *life) restart(m *machine) {
	c := &command{machine: m, text: m.start}
	l.begin(c)
	l.finish([]*command{c}, false)
}

// finish waits for commands. With mayFail, it repeats those that fail.
func (l *life) finish(commands []*command, mayFail bool) (printed string) {
	deadline := time.Now().Add(2 * harness.Patience)
	for ; len(commands) > 0; commands = commands[1:] {
		c := commands[0]
		if time.Now().Before(deadline) && c.program.Pause(50) {
			commands = append(commands, c)
			continue
		}
		r := c.program.WaitFor(time.Second)
		l.t.Logf("%s ends with status %d after %v\n%s", c.node(), r.Code, r.Took.Round(time.Millisecond), c.excerpt(r))
		if r.Code != 0 && (!mayFail || !isDone.MatchString(r.Err)) {
			require.True(l.t, mayFail && time.Now().Before(deadline), "%s: %s", c.node(), r)
			l.begin(c)
			commands = append(commands, c)
			continue
		}
		printed += r.Out + r.Err
		if c.Binary == l.current && l.hasTLS {
			require.NotContains(l.t, r.Err, "without encryption")
		}
		l.noteSuccess(c)
	}
	return printed
}

// excerpt leaves out the long report of a start that has succeeded.
func (c *command) excerpt(r harness.Result) string {
	if r.Code == 0 && strings.HasPrefix(c.text, "yr start") {
		return r.Err
	}
	return r.Out + r.Err
}

func (l *life) noteSuccess(c *command) {
	switch words := strings.Fields(c.text); words[1] {
	case "start":
		c.start, c.role = strings.TrimSuffix(c.text, " --tls"), agent
		if slices.Contains(words, "--master") {
			c.role = master
		}
		l.setRunning(c.machine, true)
	case "stop":
		l.setRunning(c.machine, false)
	case "reset-node":
		c.resets++
	}
}

// fillIn replaces the manual's names, addresses and paths.
func (l *life) fillIn(text string) string {
	text = namesOfRoles.ReplaceAllStringFunc(text, func(name string) string {
		if role, isAddress := addressRoles[name]; isAddress {
			return l.roles[role].Host.Address
		}
		return l.roles[name].node()
	})
	return strings.ReplaceAll(text, "/backup", l.backups)
}

// begin adds to a command only what a machine's configuration would say.
func (l *life) begin(c *command) {
	l.t.Logf("%s$ %s", c.node(), c.text)
	text := strings.TrimPrefix(c.text, "yr")
	if strings.HasPrefix(text, " start") {
		text += " --cpus 8 --memory 8G --shared-memory 256M"
		if _, err := os.Stat(c.data("node_id")); err != nil {
			text += fmt.Sprintf(` -s 'values.node_id=%q'`, c.node())
		}
	}
	c.program = c.Command("sh", "-c", fmt.Sprintf("exec %s --log-dir-prefix %s%s", c.Binary, c.Prefix, text))
}

// ask runs a command of the test itself.
func (m *machine) ask(args ...string) harness.Result {
	return m.Command(append([]string{m.Binary, "--log-dir-prefix", m.Prefix}, args...)...).Wait()
}

func (l *life) mustAsk(m *machine, args ...string) string {
	l.t.Helper()
	r := m.ask(args...)
	require.Zero(l.t, r.Code, "%s: %s", m.node(), r)
	return r.Out
}
