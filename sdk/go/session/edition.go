package session

// The edition of a program, which chooses its defaults.

import (
	"yr/pkg/edition"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// ChooseEdition puts the named edition into a program's Hello, or else that of the environment.
func ChooseEdition(hello *wirepb.Hello, named string) error {
	chosen, err := edition.Parse(named)
	if named == "" {
		chosen, err = edition.FromEnvironment()
	}
	hello.Edition = string(chosen)
	return err
}

// Edition returns the edition of the session's program.
func (s *Session) Edition() edition.Edition { return edition.Edition(s.options.Hello.GetEdition()) }

// checkEdition fails if the node has ignored the program's edition.
func (s *Session) checkEdition(welcome *wirepb.Welcome) error {
	if welcome.GetEdition() != "" || !edition.Oldest.Before(s.Edition()) {
		return nil
	}
	return yr.E(op, yr.VersionMismatch, "node %s runs yr %s, which does not know edition %s; upgrade all nodes",
		welcome.GetNode(), welcome.GetServerVersion(), s.Edition())
}

// ReportOldRule tells the node that the program has met a rule's old default, and returns whether this is the
// session's first time.
func (s *Session) ReportOldRule(rule edition.Rule) (first bool) {
	if _, reported := s.oldRules.LoadOrStore(rule, true); reported {
		return false
	}
	if s.Welcome().GetEdition() != "" {
		report := &wirepb.Measures{OldRules: []string{string(rule)}}
		s.Send(0, func(dst []byte) []byte { return wire.AppendMessage(dst, wire.Measure, 0, report) })
	}
	return true
}
