package layer

// A restored cluster does not know the sandboxes that are newer than its backup. Nobody has deleted those, so their
// layers are set aside and not removed.

import (
	"os"
	"path/filepath"

	"yr/pkg/yr"
)

const (
	clusterFact     = "cluster" // whose records have last named the layer
	unclaimedSuffix = "-unclaimed"
)

// Claim notes that the records of a cluster name a kept layer.
func (s *Store) Claim(name string, cluster yr.ClusterID) error {
	dir := s.Dir(name)
	if cluster == "" || readFact(dir, clusterFact) == string(cluster) {
		return nil
	}
	_ = os.Remove(filepath.Join(dir, clusterFact)) // a new layer has none
	return writeFact(dir, clusterFact, string(cluster))
}

// SetAside moves a kept layer out of the store if another cluster has claimed it, and then returns its new directory.
func (s *Store) SetAside(name string, cluster yr.ClusterID) (dir string, _ error) {
	if claimant := readFact(s.Dir(name), clusterFact); claimant == "" || claimant == string(cluster) {
		return "", nil
	}
	dir, digest := filepath.Join(s.opt.Dir+unclaimedSuffix, name), s.Image(name)
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return "", err
	}
	if err := os.Rename(s.Dir(name), dir); err != nil {
		return "", err
	}
	if digest != "" {
		s.opt.Images.Release(digest)
	}
	return dir, nil
}
