package discovery

import "os"

// NodeSocketVariable is set in a tenant's plain worker. It names the node's own socket, which is for administrators.
// A program that finds that socket uses its tenant's instead. The SDKs for Python and C++ follow the same rule.
const NodeSocketVariable = "YR_NODE_SOCKET"

// TenantSocket returns the socket of the tenant's worker that has started this program, and the node's socket that it
// replaces. Both are empty in other programs.
func TenantSocket() (own, replaced string) {
	own, replaced = os.Getenv("YR_AGENT_SOCKET"), os.Getenv(NodeSocketVariable)
	if own == "" || replaced == "" {
		return "", ""
	}
	return own, replaced
}
