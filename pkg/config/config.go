// Package config says what a node was told: built-in values, a file, the
// environment and -s, merged, with a typed view for the daemon.
//
// There are two views of the same values. viper finds a setting by its name, written
// in whatever case, and knows who chose it. The tree has every key as it was written,
// unknown ones included: some tables' keys are the users' own words, such as the names
// of environment variables and of resources.
package config

import (
	_ "embed"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/spf13/viper"

	"yr/pkg/yr"
)

// DefaultFile is read when no -c names another file, and may be absent.
const DefaultFile = "/etc/yuanrong/config.toml"

// Defaults is the built-in configuration, as TOML with comments.
//
//go:embed defaults.toml
var Defaults string

// delimiter joins the tables and the key of a setting inside viper. No TOML key holds
// it, so that a quoted key with a dot ("ca.crt") stays one key.
const delimiter = "\x00"

// Sources says where a configuration comes from, weakest first.
type Sources struct {
	Host   Host                // what was found out on this machine
	File   string              // -c; empty: DefaultFile if it exists
	Getenv func(string) string // the environment; nil: os.Getenv
	Set    []string            // -s, in the order given
	Flags  map[string]any      // options that stand for keys, as a tree
}

// Config is a merged configuration. Its values never change; it belongs to one goroutine.
type Config struct {
	settings  *viper.Viper
	tree      map[string]any
	defaults  map[string]any // built-in values and what was found out
	chosen    map[string]any // what somebody set: file, environment, -s, flags
	addresses []string       // of this machine
	asked     lookedUpKeys   // grows while settings are read
	locations keyLocations   // of the keys that the file sets
	dscli     bool           // it is read as that of a service of the data system
}

// Load merges the sources. An error is a *yr.Error whose text says which source
// is wrong, where, and how it would be right.
func Load(s Sources) (*Config, error) {
	defaults, err := parse(Defaults)
	if err != nil {
		return nil, fmt.Errorf("built-in configuration: %w", err)
	}
	merge(defaults, s.Host.tree(), nil)
	file, locations, err := readFile(s.File)
	if err != nil {
		return nil, err
	}
	set, err := ParseSet(s.Set)
	if err != nil {
		return nil, err
	}
	getenv := s.Getenv
	if getenv == nil {
		getenv = os.Getenv
	}
	chosen := map[string]any{}
	for _, layer := range []map[string]any{file, fromEnvironment(getenv), set, s.Flags} {
		merge(chosen, layer, defaults)
	}
	c := assemble(defaults, chosen, s.Host.Addresses)
	c.locations = locations
	return c, nil
}

// assemble makes both views of what is built in and what somebody chose.
func assemble(defaults, chosen map[string]any, addresses []string) *Config {
	c := &Config{
		settings: viper.NewWithOptions(viper.KeyDelimiter(delimiter)), tree: copied(defaults),
		defaults: defaults, chosen: chosen, addresses: addresses, asked: lookedUpKeys{},
	}
	merge(c.tree, chosen, nil)
	// viper writes into what it is given: all keys become lower case.
	for key, value := range copied(defaults) {
		c.settings.SetDefault(key, value)
	}
	_ = c.settings.MergeConfigMap(copied(chosen)) // fails for files only
	c.fillDependent()
	return c
}

// Tree returns a copy of the merged configuration.
func (c *Config) Tree() map[string]any { return copied(c.tree) }

// TOML renders the merged configuration; loading it as a file gives the same tree.
func (c *Config) TOML() ([]byte, error) { return toml.Marshal(c.tree) }

// Save writes the configuration for the daemon, readable by its user alone
// (it may hold the token).
func (c *Config) Save(path string) error {
	text, err := c.TOML()
	if err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}

// With returns a copy in which the key has that value, as if somebody had chosen it.
func (c *Config) With(value any, key ...string) *Config {
	chosen := copied(c.chosen)
	Put(chosen, key, value)
	twin := assemble(c.defaults, chosen, c.addresses)
	twin.asked, twin.locations = c.asked, c.locations
	return twin
}

// DeployPath is the session directory that somebody chose, empty if it is to be
// made under the prefix.
func (c *Config) DeployPath() string { return c.text("values", "deploy_path") }

// SetByUser reports whether somebody chose this key, rather than the defaults.
func (c *Config) SetByUser(key ...string) bool {
	return c.settings.InConfig(strings.Join(key, delimiter))
}

func (c *Config) get(key ...string) any {
	path := strings.Join(key, delimiter)
	c.asked[strings.ToLower(path)] = true
	return c.settings.Get(path)
}

// table returns a table with its keys as they were written; nil if there is none.
func (c *Config) table(key ...string) map[string]any {
	c.asked[strings.ToLower(strings.Join(key, delimiter))] = true
	t := c.tree
	for _, name := range key {
		t, _ = t[name].(map[string]any)
	}
	return t
}

// fillDependent derives the values whose default is another value.
func (c *Config) fillDependent() {
	derive := func(key string, from any) {
		if c.text("values", key) == "" && from != nil {
			c.settings.Set("values"+delimiter+key, from)
			Put(c.tree, []string{"values", key}, from)
		}
	}
	if isName(c.text("values", "host_ip")) {
		own, _ := c.defaults["values"].(map[string]any)
		derive("local_ip", own["host_ip"])
	}
	derive("local_ip", c.get("values", "host_ip"))
	if memory, err := c.number("values", "memory_num"); err == nil {
		derive("shared_memory_num", int64(memory/3))
	}
}

// fromEnvironment is the layer of the environment variables that openYuanrong documents.
func fromEnvironment(getenv func(string) string) map[string]any {
	values := map[string]any{}
	for key, name := range map[string]string{"node_id": "YR_NODE_ID", "host_ip": "YR_IP_ADDRESS", "token": "YR_TOKEN"} {
		if v := getenv(name); v != "" {
			values[key] = v
		}
	}
	if len(values) == 0 {
		return nil
	}
	return map[string]any{"values": values}
}

// text reads a scalar as text: numbers and booleans are accepted too.
func (c *Config) text(key ...string) string {
	switch v := c.get(key...).(type) {
	case nil:
		return ""
	case string:
		return v
	default:
		return fmt.Sprint(v)
	}
}

// number reads a number, also one written as text; an absent or empty one is 0.
func (c *Config) number(key ...string) (float64, error) {
	s := strings.TrimSpace(c.text(key...))
	if s == "" {
		return 0, nil
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return 0, wrong(key, s, "a number, as in %s=1000", strings.Join(key, "."))
	}
	return n, nil
}

// truth reads a boolean, also one written as text; an absent or empty one is false.
func (c *Config) truth(key ...string) (bool, error) {
	s := strings.ToLower(strings.TrimSpace(c.text(key...)))
	if s == "" {
		return false, nil
	}
	b, err := strconv.ParseBool(s)
	if err != nil {
		return false, wrong(key, s, "true or false")
	}
	return b, nil
}

func wrong(key []string, value, want string, args ...any) error {
	return yr.E("configuration", yr.ParamInvalid, "%s is %q, but must be %s",
		strings.Join(key, "."), value, fmt.Sprintf(want, args...))
}
