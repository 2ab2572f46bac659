package yr

import (
	"crypto/rand"
	"strings"
)

// ClusterID is the random identity of a cluster. Restoring a backup, or recovering from one master, makes a new cluster.
type ClusterID string

const restoredPrefix = "restored-"

// NewClusterID returns the ID for a cluster that starts empty.
func NewClusterID() ClusterID { return ClusterID(strings.ToLower(rand.Text()[:12])) }

// NewRestoredClusterID returns the ID for a cluster that starts from the data of another.
func NewRestoredClusterID() ClusterID { return restoredPrefix + NewClusterID() }

// Restored reports whether the cluster has started from the data of another.
func (id ClusterID) Restored() bool { return strings.HasPrefix(string(id), restoredPrefix) }

// RecoveryAdvice ends the errors that a missing majority of the masters may have caused.
const RecoveryAdvice = "if a majority of the masters is lost for good, see `yr help recover`"
