package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"yr/pkg/config"
	"yr/pkg/telemetry"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// What a service of the data system has besides what every node has: files by which
// scripts and Kubernetes see how it is, and one by which it is told to change.

// How often the service looks at the file that it is told to watch, and touches the
// one that says that it lives.
const (
	watchEvery = time.Second
	liveEvery  = 10 * time.Second
)

// probes keeps the files of a service of the data system.
type probes struct{ d *Daemon }

// Open says that the service is up and accepts clients.
func (p probes) Open(context.Context) error {
	o := p.d.plan.Settings.Data
	for path, text := range map[string]string{o.HealthFile: "health check success\n", o.ReadyFile: "ready\n", o.LiveFile: "liveness check success\n"} {
		if path == "" {
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			return yr.Wrap("say that the service is ready", yr.DiskFailed, err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil { //nolint:gosec // for whoever probes
			return yr.Wrap("say that the service is ready", yr.DiskFailed, err)
		}
	}
	p.d.running.Go(p.tend)
	return nil
}

// Close says that it is neither any more.
func (p probes) Close(context.Context) error {
	o := p.d.plan.Settings.Data
	var errs []error
	for _, path := range []string{o.ReadyFile, o.HealthFile, o.LiveFile} {
		if err := os.Remove(path); path != "" && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// handOver gives the keys of a worker that was asked to end to the others, if it
// was told to. New clients stay away as soon as it begins.
func (d *Daemon) handOver() {
	o := d.plan.Settings.Data
	if o == nil || o.Handover == 0 {
		return
	}
	_ = os.Remove(o.ReadyFile)
	ctx, cancel := context.WithTimeout(context.Background(), o.Handover+leaveTimeout)
	defer cancel()
	began := time.Now()
	if err := d.client.Drain(ctx, d.plan.Settings.NodeID, o.Handover); err != nil {
		logf("not all keys were handed to other workers: %v", err)
		return
	}
	logf("the keys were handed to other workers in %v", time.Since(began).Round(time.Millisecond))
}

// tend touches the file of the living, and heeds the one that is watched.
func (p probes) tend() {
	o := p.d.plan.Settings.Data
	watch, live := time.NewTicker(watchEvery), time.NewTicker(liveEvery)
	defer watch.Stop()
	defer live.Stop()
	var seen time.Time // modification of the watched file
	for {
		if st, err := os.Stat(o.Watched); err == nil && !st.ModTime().Equal(seen) {
			seen = st.ModTime()
			if err := heed(o.Watched); err != nil {
				logf("%s is not heeded: %v", o.Watched, err)
			}
		}
		select {
		case <-p.d.done:
			return
		case now := <-live.C:
			if o.LiveFile != "" {
				_ = os.Chtimes(o.LiveFile, now, now) // a probe that misses it says so
			}
		case <-watch.C:
		}
	}
}

// heed makes the changes that can be made to a running service: how much it logs.
// Everything else in the file is for a worker of openYuanrong.
func heed(path string) error {
	text, err := textfile.Read(path)
	if err != nil {
		return err
	}
	keys := map[string]any{}
	if err := json.Unmarshal(text, &keys); err != nil {
		return fmt.Errorf("it is no JSON object: %w", err)
	}
	level, err := serviceLevel(keys)
	if err != nil || level == "" {
		return err
	}
	logf("%s: the log level is %s", path, level)
	return telemetry.SetLevel(level)
}

// serviceLevel is the log level that minloglevel and v stand for, "" without them.
func serviceLevel(keys map[string]any) (string, error) {
	least, leastGiven, err := number(keys, "minloglevel")
	details, detailsGiven, derr := number(keys, "v")
	if err = errors.Join(err, derr); err != nil || !leastGiven && !detailsGiven {
		return "", err
	}
	return config.ServiceLevel(least, details), nil
}

// number reads a value, which may be given as in a configuration file too:
// {"value": "1"}.
func number(keys map[string]any, name string) (n int, given bool, err error) {
	v, given := keys[name]
	if one, ok := v.(map[string]any); ok {
		v, given = one["value"]
	}
	if !given {
		return 0, false, nil
	}
	if n, err = strconv.Atoi(fmt.Sprint(v)); err != nil {
		return 0, true, yr.E("change the log level", yr.ParamInvalid, "%s is %v, but must be a number", name, v)
	}
	return n, true, nil
}
