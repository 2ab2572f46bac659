package protect

// What `yr doctor` says about each method. docs/security.md has the same facts.

import (
	"fmt"
	"os"
	"slices"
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
		f.Found = "each tenant but default has its own user ID, and cannot reach the files, processes and shared memory of the node or of " +
			"other tenants; only containers also separate loopback ports, abstract sockets, command lines and GPUs"
	case method == Landlock:
		open := []string{
			"change permissions", "reach each other's shared memory, loopback ports, abstract sockets and GPUs", "use Spawn's ports",
		}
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

// CheckHidden warns of hidden paths that cannot be hidden by a folder that stays. chosen are those of the operator,
// and writable is values.tenants.writable_dirs.
func CheckHidden(method Method, all, chosen, writable []string) (findings []yr.Finding) {
	for _, target := range Targets(all) {
		if method == Landlock && isBelow(target.path, etcDir) && target.file != (fileID{}) {
			findings = append(findings, yr.Finding{
				Check: Check,
				Found: fmt.Sprintf("to hide %s, Landlock grants /etc entry by entry, so a tenant's running workers lose "+
					"a file such as /etc/resolv.conf when it is replaced", target.path),
				Advice: "move it out of /etc, for example to /var/lib, leave a link in its place, and restart the node",
			})
		}
	}
	for _, dir := range Targets(writable) {
		if method == Landlock && slices.ContainsFunc(Targets(all), func(t Target) bool { return isBelow(t.path, dir.path) }) {
			findings = append(findings, yr.Finding{
				Check:  Check,
				Found:  fmt.Sprintf("tenants cannot create files directly in %s, because it has a hidden path", dir.path),
				Advice: "keep what is hidden outside values.tenants.writable_dirs",
			})
		}
	}
	for _, path := range chosen {
		if info, err := os.Stat(path); method != None && (err != nil || !info.IsDir()) {
			findings = append(findings, yr.Finding{
				Check:  Check,
				Found:  fmt.Sprintf("the hidden path %s is no folder, so a tenant's running workers may read a file that gets this name", path),
				Advice: "keep such files in a folder that stays, and name that folder in values.tenants.hidden_paths",
			})
		}
	}
	return findings
}

// CheckGroups warns of the groups in values.tenants.groups that tenants cannot get.
func CheckGroups(method Method, groups []string) (findings []yr.Finding) {
	if method != Users && len(groups) > 0 {
		return []yr.Finding{{
			Check: Check, Found: "values.tenants.groups has no effect, because all tenants have the groups of the node's user",
			Advice: "add the node's user to these groups, or run the node as the machine's root",
		}}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(groups))) {
		if _, err := findGroup(name); err != nil {
			findings = append(findings, yr.Finding{
				Check: Check, Found: err.Error() + ", so its tenant's workers cannot start", Advice: "create the group, or correct the setting",
			})
		}
	}
	return findings
}
