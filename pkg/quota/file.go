package quota

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"

	"yr/pkg/yr"
)

// Parse reads {"quotas": {"TENANT": {"max_instances": 100, "max_cpu": 1000, "max_memory_mb": 102400}}}.
// It reads token by token, so that every error has its line.
func Parse(text []byte) (map[yr.Tenant]Limits, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	all := map[yr.Tenant]Limits{}
	err := readObject(d, func(name string) error {
		if name != "quotas" {
			return fmt.Errorf(`%.60q is unknown; the file has only "quotas"`, name)
		}
		return readObject(d, func(tenant string) (err error) {
			all[yr.Tenant(tenant)], err = readLimits(d)
			return err
		})
	})
	if err == nil {
		if _, end := d.Token(); !errors.Is(end, io.EOF) {
			err = errors.New("there is text after the closing brace")
		}
	}
	if err == nil {
		return all, nil
	}
	at := int(d.InputOffset())
	if _, syntax := errors.AsType[*json.SyntaxError](err); syntax { // the error is in the next token
		at = len(text) - len(bytes.TrimLeft(text[at:], " \t\r\n"))
	}
	return nil, fmt.Errorf("line %d: %w", 1+bytes.Count(text[:at], []byte("\n")), err)
}

func readLimits(d *json.Decoder) (Limits, error) {
	l := Limits{}
	err := readObject(d, func(name string) error {
		if err := checkName(name); err != nil {
			return fmt.Errorf("%.60q is not a quota; %w", name, err)
		}
		value, err := d.Token()
		n, ok := value.(float64)
		if err == nil && (!ok || n < -1 || n != math.Trunc(n)) {
			return fmt.Errorf("%s must be a whole number, or -1 for no limit", name)
		}
		l.set(name, n)
		return err
	})
	return l, err
}

// readObject reads a JSON object, and calls value to read the value of each member.
func readObject(d *json.Decoder, value func(name string) error) error {
	if open, err := d.Token(); err != nil {
		return err
	} else if open != json.Delim('{') {
		return errors.New("expected an object in braces")
	}
	for seen := map[string]bool{}; d.More(); {
		key, err := d.Token()
		if err != nil {
			return err
		}
		name, _ := key.(string)
		if seen[name] || name == "" {
			return fmt.Errorf("the name %.60q is empty or appears twice", name)
		}
		seen[name] = true
		if err := value(name); err != nil {
			return err
		}
	}
	_, err := d.Token()
	return err
}
