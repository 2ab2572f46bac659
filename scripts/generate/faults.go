package main

// The rows of the page of known faults.

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

const knownFaultsFile = "test/known-faults.txt"

type knownFault struct{ Name, Effect, Text string }

// effect is the worst thing that a fault can do.
type effect struct{ name, text string }

// effects has the order of the page.
var effects = []effect{
	{"loss", "lost data"},
	{"wrong", "a wrong result"},
	{"repeat", "a repeated effect"},
	{"hang", "work that never ends"},
	{"exposure", "exposure"},
	{"error", "a needless error"},
	{"leak", "a leak"},
}

// knownFaults returns the lines of knownFaultsFile, with the worst effects first.
func knownFaults() (faults []knownFault, err error) {
	text, err := os.ReadFile(knownFaultsFile)
	if err != nil {
		return nil, err
	}
	byEffect := make([][]knownFault, len(effects))
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		effectName, sentence, _ := strings.Cut(rest, " ")
		i := slices.IndexFunc(effects, func(e effect) bool { return e.name == effectName })
		if i < 0 {
			return nil, fmt.Errorf("%s: the fault %q has the unknown effect %q", knownFaultsFile, name, effectName)
		}
		byEffect[i] = append(byEffect[i], knownFault{name, effects[i].text, sentence})
	}
	return slices.Concat(byEffect...), nil
}
