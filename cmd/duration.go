package cmd

import (
	"errors"
	"strconv"
	"time"

	"github.com/spf13/pflag"
)

// duration is a flag that says how long something takes: 0 or more.
type duration time.Duration

// durationVar is pflag's DurationVar for what cannot be negative.
func durationVar(f *pflag.FlagSet, p *time.Duration, name string, value time.Duration, usage string) {
	*p = value
	f.Var((*duration)(p), name, usage)
}

func (d *duration) Set(text string) error {
	v, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return err
	case v < 0:
		return errors.New("a time like 90s or 1h30m cannot be below 0")
	}
	*d = duration(v)
	return nil
}

func (d *duration) String() string { return time.Duration(*d).String() }
func (*duration) Type() string     { return "duration" }

// wholeSeconds is a duration that the cluster counts in seconds. It may be written without a unit.
type wholeSeconds int

func (s *wholeSeconds) Set(text string) error {
	if _, err := strconv.Atoi(text); err == nil {
		text += "s"
	}
	v, err := time.ParseDuration(text)
	if err != nil || v < time.Second || v%time.Second != 0 {
		return errors.New("write whole seconds, at least one, such as 30 or 5m")
	}
	*s = wholeSeconds(v / time.Second)
	return nil
}

func (s *wholeSeconds) String() string { return strconv.Itoa(int(*s)) }
func (*wholeSeconds) Type() string     { return "seconds" }
