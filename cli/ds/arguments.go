package ds

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yr/pkg/config"
	"yr/pkg/suggest"
	"yr/pkg/yr"
)

const readArguments = "read the arguments"

// ParseArguments reads what follows -w, -c or -a: pairs of --name and value.
func ParseArguments(args []string) ([]Setting, error) {
	var keys []Setting
	for i := 0; i < len(args); i++ {
		name, dashed := strings.CutPrefix(args[i], "--")
		if !dashed || name == "" {
			return nil, yr.E(readArguments, yr.ParamInvalid, "No parameter name specified: %s", shown(args, i))
		}
		name, value, whole := strings.Cut(name, "=")
		if !whole {
			i++
			if i == len(args) || strings.HasPrefix(args[i], "--") {
				return nil, yr.E(readArguments, yr.ParamInvalid,
					"Param %s is missing a value; options of dscli start itself stand before -w, -c or -a", name)
			}
			value = args[i]
		}
		keys = append(keys, Setting{name, value})
	}
	return keys, nil
}

// shown is an argument that is out of place, as an error may show it: not if it may be a secret, or the rest of one.
func shown(args []string, i int) string {
	for _, arg := range slices.Backward(args[:i+1]) {
		if name, _, _ := strings.Cut(arg, "="); slices.Contains(secrets, strings.TrimLeft(name, "-")) {
			return "(hidden, at " + name + ")"
		}
		if strings.HasPrefix(arg, "--") {
			break
		}
	}
	return args[i]
}

// Order is a service with everything that it is told.
type Order struct {
	Service *Service
	Values  []Setting
}

// Get is the value of a key, "" if the service is not told.
func (o *Order) Get(name string) string {
	for _, k := range slices.Backward(o.Values) { // the last one counts
		if k.Name == name {
			return k.Value
		}
	}
	return ""
}

func (o *Order) set(name, value string) {
	for i := range o.Values {
		if o.Values[i].Name == name {
			o.Values[i].Value = value
			return
		}
	}
	o.Values = append(o.Values, Setting{name, value})
}

// complete makes an order of what was given: everything else is as the template has it.
func (s *Service) complete(given []Setting) *Order {
	o := &Order{Service: s, Values: slices.Clone(s.Keys())}
	for _, k := range given {
		o.set(k.Name, k.Value)
	}
	return o
}

// Split gives each of the services what it knows; a key that both know goes to both.
func Split(given []Setting) (coordinator, worker []Setting, err error) {
	for _, k := range given {
		_, c := Coordinator.Default(k.Name)
		_, w := Worker.Default(k.Name)
		if !c && !w {
			return nil, nil, yr.E(readArguments, yr.ParamInvalid, "neither a coordinator nor a worker knows --%s%s", k.Name, didYouMean(k.Name, Worker, Coordinator))
		}
		if c {
			coordinator = append(coordinator, k)
		}
		if w {
			worker = append(worker, k)
		}
	}
	return coordinator, worker, nil
}

// backends are the keys that say who keeps the membership; a worker has one of them.
var backends = []string{"coordinator_address", "etcd_address", "metastore_address"}

// check refuses an order that could not become a service, or not safely.
// The settings named in free may hold any character.
func (o *Order) check(free ...string) error {
	for _, k := range o.Values {
		if k.Name == "kv_events_config" && k.Value != "" {
			if err := checkEvents(k.Value); err != nil {
				return err
			}
			continue
		}
		if err := CheckValue(k.Value); err != nil && !slices.Contains(free, k.Name) {
			if slices.Contains(secrets, k.Name) {
				return yr.E(readArguments, yr.ParamInvalid,
					"Input contains potential command-injection characters: in %s; pass this secret as %s instead", k.Name, variable(k.Name))
			}
			if config.IsSecret(k.Name) { // misspelt
				return o.Service.unknown(k.Name)
			}
			return err
		}
	}
	if o.Get(o.Service.Address) == "" {
		return yr.E(readArguments, yr.ParamInvalid, "Missing required: %s", o.Service.Address)
	}
	if o.Service == Coordinator {
		return nil
	}
	var named []string
	for _, b := range backends {
		if o.Get(b) != "" {
			named = append(named, b)
		}
	}
	switch len(named) {
	case 0:
		return yr.E(readArguments, yr.ParamInvalid, "Missing required: one of %s, which says who keeps the membership", strings.Join(backends, ", "))
	case 1:
		return nil
	}
	return yr.E(readArguments, yr.ParamInvalid, "Only one coordination backend can be specified, but there are %s", strings.Join(named, " and "))
}

// checkEvents wants a JSON object whose texts are harmless.
func checkEvents(text string) error {
	object := map[string]any{}
	if err := json.Unmarshal([]byte(text), &object); err != nil {
		return yr.E(readArguments, yr.ParamInvalid, "kv_events_config must be a JSON object: %v", err)
	}
	for _, v := range object {
		if s, ok := v.(string); ok {
			if err := CheckValue(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// stamped is a directory that is new at every start: it gets the time into its name.
const stamped = "./yr_datasystem"

// resolve makes relative paths, "./...", absolute below home.
func (o *Order) resolve(home string, now time.Time) error {
	for i, k := range o.Values {
		if rest, ok := strings.CutPrefix(k.Value, stamped); ok {
			k.Value = stamped + now.UTC().Format("_20060102150405") + rest
		}
		if !strings.HasPrefix(k.Value, "./") {
			continue
		}
		path, err := CheckPath(filepath.Join(home, k.Value))
		if err != nil {
			return err
		}
		o.Values[i].Value = path
	}
	return nil
}

// secrets are settings that reach a service through its environment: every user of
// the machine may read its command line.
var secrets = []string{
	"etcd_password", "system_secret_key", "system_data_key", "tenant_secret_key", "obs_secret_key", "sc_encrypt_secret_key", "yuanrong_iam_passphrase",
}

// variable is the environment variable that holds a secret.
func variable(secret string) string { return "DATASYSTEM_" + strings.ToUpper(secret) }

// environment is what flags leaves out because it is secret.
func (o *Order) environment() []string {
	var env []string
	for _, name := range secrets {
		if value := o.Get(name); value != "" {
			env = append(env, variable(name)+"="+value)
		}
	}
	return env
}

// takeSecrets reads them in the service, and leaves none to its descendants.
func (o *Order) takeSecrets() {
	for _, name := range secrets {
		if value := os.Getenv(variable(name)); value != "" && o.Get(name) == "" {
			o.set(name, value)
		}
		_ = os.Unsetenv(variable(name))
	}
}

// flags are the order as a command line has it. What is empty, or what the service
// does anyway, is left out.
func (o *Order) flags() []string {
	var flags []string
	for _, k := range o.Values {
		usual, _ := o.Service.Default(k.Name)
		if slices.Contains(secrets, k.Name) {
			continue
		}
		if k.Value != "" && (k.Value != usual || k.Name == o.Service.Address) {
			flags = append(flags, "--"+k.Name+"="+k.Value)
		}
	}
	return flags
}

// didYouMean names a key that is spelled much like an unknown one.
func didYouMean(name string, services ...*Service) string {
	var known []string
	for _, s := range services {
		for _, k := range s.Keys() {
			known = append(known, k.Name)
		}
	}
	if best, ok := suggest.Nearest(name, slices.Values(known)); ok {
		return "; did you mean --" + best + "?"
	}
	return ""
}
