package workers

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"yr/workloads/actors"
)

// Classes is the request of one call to yr.actors.register. The classes share their processes. Times are in seconds.
type Classes struct {
	Code    Code    `json:"code"`
	Classes []Class `json:"classes"`
}

// Class describes a class of yr.actors.
type Class struct {
	Name     string              `json:"name"`
	Actions  []string            `json:"actions"`
	Timers   map[string]float64  `json:"timers"`
	Topics   map[string][]string `json:"topics"`
	Snapshot float64             `json:"snapshot"`
	Idle     float64             `json:"idle"`
	Attempts int                 `json:"attempts"`
}

// Code describes the processes that host the classes.
type Code struct {
	Pickle     []byte         `json:"pickle"`
	Python     string         `json:"python"` // the registering program's interpreter; nodes that lack it use Runtime
	Runtime    string         `json:"runtime"`
	RuntimeEnv map[string]any `json:"runtime_env"`
	Paths      []string       `json:"paths"`
	Tenant     string         `json:"tenant"`
	CPU        float64        `json:"cpu"`
	Memory     float64        `json:"memory"`
	Processes  int            `json:"processes"` // the maximum per node

	Resources map[string]float64 `json:"resources,omitempty"`
	Env       map[string]string  `json:"env,omitempty"`
	Entries   map[string]string  `json:"entries,omitempty"` // in a release, instead of Pickle: "module:name" by system

	class string // the first class that was called; it names the share of the processes
}

func seconds(n float64) time.Duration {
	return time.Duration(min(max(n, 0), 1e9) * float64(time.Second))
}

// Types returns one type per class. Each class is its own system, so actors of different classes can have the same name.
func (c *Classes) Types() (types []*actors.Type) {
	text, _ := json.Marshal(c.Code) // cannot fail: it was decoded from JSON
	for _, class := range c.Classes {
		t := &actors.Type{
			System: class.Name, Name: class.Name, Kind: actors.Class, Actions: class.Actions, Getters: []string{"get_state"},
			Timers: map[string]time.Duration{}, Topics: class.Topics,
			Durable: true, Snapshot: seconds(class.Snapshot), Idle: seconds(class.Idle), Attempts: class.Attempts,
			Code: text, CodeID: fmt.Sprintf("%x", sha256.Sum256(text)),
		}
		for action, every := range class.Timers {
			t.Timers[action] = seconds(every)
		}
		types = append(types, t)
	}
	return types
}
