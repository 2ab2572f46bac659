package edition

import (
	"time"

	"yr/pkg/yr"
)

// Encounter says that a program has taken a branch which the newest edition would not take.
type Encounter struct {
	Tenant      yr.Tenant `json:"tenant"`
	Application string    `json:"application,omitempty"` // empty for a program that belongs to none
	Program     string    `json:"program"`               // such as "train.py" or "task charge"
	Edition     Edition   `json:"edition"`
	Rule        Rule      `json:"rule"`
	Last        time.Time `json:"last"` // when a process last reported it
}
