package appspec

import (
	"time"

	"yr/pkg/yr"
)

// RelocationTimeout limits a relocation, with its copy of the files.
const RelocationTimeout = 24 * time.Hour

// Relocation asks to move an application with lasting folders to another node.
type Relocation struct {
	To     yr.Node `json:"to"`
	NoCopy bool    `json:"no_copy,omitempty"` // use the files that To has
}

// Relocated is the result of a Relocation. From equals To if the application was there already.
type Relocated struct {
	From  yr.Node  `json:"from"`
	To    yr.Node  `json:"to"`
	Notes []string `json:"notes"`
}
