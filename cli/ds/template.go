package ds

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"strconv"
	"sync"

	"yr/configs"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// A Service is one of the two programs of the data system that dscli starts: what
// it is called, which of its keys says where it answers, and what it may be told.
type Service struct {
	Name    string           // of the program: datasystem_worker
	Kind    string           // in messages: worker
	Address string           // the key
	Keys    func() []Setting // with their defaults, in the order of the template
}

// A Setting is one thing that a service is told.
type Setting struct{ Name, Value string }

// The services of the data system.
var (
	Worker      = service("worker", "worker_address", "worker_config.json")
	Coordinator = service("coordinator", "coordinator_address", "coordinator_config.json")
)

func service(kind, address, template string) *Service {
	keys := sync.OnceValue(func() []Setting {
		text, err := fs.ReadFile(configs.DataSystem, "datasystem/"+template)
		if err != nil {
			panic(err) // it is in the binary
		}
		keys, err := parseConfig(text)
		if err != nil {
			panic(fmt.Sprintf("%s: %v", template, err))
		}
		return keys
	})
	return &Service{Name: "datasystem_" + kind, Kind: kind, Address: address, Keys: keys}
}

// Default is what a key is when nobody says otherwise; ok is false for a key that
// the template does not have.
func (s *Service) Default(key string) (value string, ok bool) {
	for _, k := range s.Keys() {
		if k.Name == key {
			return k.Value, true
		}
	}
	return "", false
}

// ReadConfig reads a configuration file, {"key": {"value": "...", "description": "..."}}.
func ReadConfig(path string) ([]Setting, error) {
	path, err := CheckPath(path)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Read(path)
	if err != nil {
		return nil, yr.Wrap("read the configuration", yr.ParamInvalid, err)
	}
	keys, err := parseConfig(text)
	if err != nil {
		return nil, yr.E("read the configuration", yr.ParamInvalid,
			`%s: %v; it should look like {"worker_address": {"value": "127.0.0.1:31501"}}, as dscli generate_config writes it`, path, err)
	}
	return keys, nil
}

// parseConfig keeps the order of the file, in which the keys reach the command line.
func parseConfig(text []byte) ([]Setting, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if token, err := d.Token(); err != nil || token != json.Delim('{') {
		return nil, fmt.Errorf("it is no JSON object")
	}
	var keys []Setting
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return nil, err
		}
		var entry struct {
			Value any `json:"value"`
		}
		if err := d.Decode(&entry); err != nil {
			return nil, fmt.Errorf("%v: %w", name, err)
		}
		value := ""
		switch v := entry.Value.(type) {
		case nil:
		case string:
			value = v
		case json.Number:
			value = v.String()
		case bool:
			value = strconv.FormatBool(v)
		default:
			return nil, fmt.Errorf("the value of %v is neither a text nor a number", name)
		}
		keys = append(keys, Setting{fmt.Sprint(name), value})
	}
	_, err := d.Token()
	return keys, err
}
