package protect

// What `yr doctor` says about each method. docs/security.md has the same facts.

import (
	"fmt"
	"strings"

	"yr/pkg/yr"
)

// Check is the name of the findings.
const Check = "tenants"

// Describe says what protects this machine with a value of values.tenants.protection, and what does not.
func Describe(setting string) yr.Finding {
	const stronger = "if teams share this node, run it as the machine's root, or set values.containers.isolate_tenants"
	method, why := Choose(setting)
	f := yr.Finding{Check: Check}
	switch {
	case why != nil && setting == string(method):
		f.Found = fmt.Sprintf("the protection %q does not work here", method)
		f.Advice = `set values.tenants.protection to "auto"`
	case method == Users:
		f.Found = "each tenant but default has its own user ID, and cannot reach the files and processes of the node or of " +
			"other tenants; only containers also separate shared memory, loopback ports, command lines and GPUs"
	case method == Landlock:
		open := []string{"change permissions", "reach each other's shared memory, loopback ports and GPUs", "use Spawn's ports"}
		if landlockABI() < abiTruncate {
			open = append(open, "truncate any of its files")
		}
		if landlockABI() < abiScopes {
			open = append(open, "kill its processes")
		}
		if landlockABI() < abiSockets {
			open, f.Advice = append(open, "become administrators at the node's Unix sockets"), stronger
		}
		f.Found = fmt.Sprintf("Landlock (ABI %d) keeps each tenant but default from the files of the node and of other tenants; "+
			"without containers they are still the node's user, and can %s", landlockABI(), strings.Join(open, ", and "))
	case why == nil:
		f.Found = `values.tenants.protection is "none", so every plain worker can read the cluster's token and all tenants' files`
	default:
		f.Found, f.Advice = "every plain worker can read the cluster's token and all tenants' files", stronger
	}
	if why != nil {
		f.Found += " (" + why.Error() + ")"
	}
	return f
}
