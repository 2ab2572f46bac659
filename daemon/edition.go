package daemon

// Applies the cluster's edition on this node. The rules local-token and own-new-dirs follow a raise at once. The rules
// bucket-https and tls wait for a start, because a bucket may lack HTTPS, and nodes with and without TLS refuse each
// other. cli/starttls.go decides about TLS, before the daemon runs.

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"yr/gateway/httpapi"
	"yr/pkg/certs"
	"yr/pkg/datadir"
	"yr/pkg/edition"
	"yr/pkg/session"
	"yr/pkg/userns"
)

// clusterEdition implements gateway.Edition.
type clusterEdition struct {
	d *Daemon

	adopting sync.Mutex   // held while current is changed and stored
	current  atomic.Value // an edition.Edition, which only rises
	met      sync.Map     // its keys are the rules whose old default was used
}

// Current returns the cluster's edition, which is known once the node has joined.
func (c *clusterEdition) Current() edition.Edition {
	e, _ := c.current.Load().(edition.Edition)
	return e
}

// propose gives a master's edition to a registry that is new.
func (c *clusterEdition) propose(ctx context.Context) error {
	d := c.d
	proposed := d.plan.Settings.Edition
	if m := d.membership.get(); m.NewCluster { // `yr recover` may have found no registry
		proposed = cmp.Or(m.Edition, proposed)
	}
	if proposed == "" {
		return nil
	}
	return d.waiting.retry(ctx, "a majority of the masters", func(ctx context.Context) error {
		return d.masters.cluster.Facts().ProposeEdition(ctx, proposed)
	})
}

// open applies the edition of the cluster that the node has just joined.
func (c *clusterEdition) open() error {
	d, s := c.d, &c.d.plan.Settings
	c.adopt(d.client.Edition())
	if current := c.Current(); s.Edition != "" && s.Edition.String() != current.String() {
		d.warn("the cluster keeps its edition %s, because values.edition=%q counts only at a cluster's first start; "+
			"`yr edition set` raises a running cluster's", current, s.Edition)
	}
	if err := c.chooseBucketScheme(); err != nil {
		return err
	}
	if c.hasOldDefault(edition.TLS) {
		c.meet(edition.TLS)
	}
	for _, old := range c.oldDefaults() {
		if change, _ := old.Rule.Describe(); old.Pending {
			d.warn("although the cluster has edition %s, %s; %s", c.Current(), change.Old, old.Step)
		}
	}
	c.serveOtherNodes()
	return nil
}

// adopt applies an edition of the leader, and stores it for the next `yr start`.
func (c *clusterEdition) adopt(e edition.Edition) {
	c.adopting.Lock()
	defer c.adopting.Unlock()
	if e.Before(c.Current()) {
		return
	}
	c.current.Store(e)
	p := c.d.plan
	err := c.d.membership.update(func(m *datadir.Membership) { m.Edition, m.TLS = e, c.keepsTLS() })
	if isLastingMaster := p.Master && !p.Temporary; err == nil && isLastingMaster {
		err = datadir.MarkEdition(p.Settings.DataDir, e)
	}
	if err != nil {
		logf("edition %s applies, but is not stored in the data directory: %v", e, err)
	}
}

// keepsTLS reports whether later starts use TLS from the token without being told to.
func (c *clusterEdition) keepsTLS() bool {
	return c.d.plan.Settings.TLSFromToken && c.Current().Has(edition.TLS)
}

// chooseBucketScheme decides once for each `yr start`, so that a daemon that restarts by itself keeps its scheme.
func (c *clusterEdition) chooseBucketScheme() error {
	p := c.d.plan
	if !p.Settings.LeavesToEdition(edition.BucketHTTPS) {
		return nil
	}
	if p.JoinedEdition == "" {
		p.JoinedEdition = cmp.Or(c.Current(), edition.Oldest)
		if err := c.d.changePlan(func(stored *session.Plan) { stored.JoinedEdition = p.JoinedEdition }); err != nil {
			return err
		}
	}
	if p.JoinedEdition.Has(edition.BucketHTTPS) {
		p.Settings.SecondLevel.Bucket.HTTPS = true
		return nil
	}
	c.met.Store(edition.BucketHTTPS, true)
	c.d.warn("%s", edition.BucketHTTPS.Notice())
	return nil
}

// AdmitLocalUser implements gateway.Edition.
func (c *clusterEdition) AdmitLocalUser() bool {
	if c.d.plan.Settings.AsksLocalUsersForToken(c.Current()) {
		return false
	}
	if !c.d.plan.Settings.Overrides(edition.LocalToken) && c.d.tenantsAreLocalUser() {
		return false
	}
	c.meet(edition.LocalToken)
	return true
}

// ownNewDir decides whether a directory that a node without root creates for a container stays its user's.
func (c *clusterEdition) ownNewDir() bool {
	if s := &c.d.plan.Settings; s.Overrides(edition.OwnNewDirs) {
		return s.Containers.OwnNewDirs
	}
	c.meet(edition.OwnNewDirs)
	return c.Current().Has(edition.OwnNewDirs)
}

// applies returns a function that reports whether the cluster has a rule now. Callers ask it only where the answer makes
// a difference, because the first use of the old default is logged and reported.
func (c *clusterEdition) applies(rule edition.Rule) func() bool {
	return func() bool {
		if c.Current().Has(rule) {
			return true
		}
		if _, logged := c.met.LoadOrStore(rule, true); !logged {
			logf("%s", rule.Notice())
		}
		return false
	}
}

// meet logs the first use of a rule's old default. It does nothing if that default is not in effect.
func (c *clusterEdition) meet(rule edition.Rule) {
	if !c.hasOldDefault(rule) {
		return
	}
	if _, logged := c.met.LoadOrStore(rule, true); !logged {
		logf("%s", rule.Notice())
	}
}

// hasOldDefault reports whether the node does something that it would not do in a new cluster of the newest edition.
func (c *clusterEdition) hasOldDefault(rule edition.Rule) bool {
	switch rule {
	case edition.TenantIdentity, edition.TenantFiles, edition.TenantHosts, edition.TenantShares, edition.TenantDisk,
		edition.TenantUserIds:
		_, met := c.met.Load(rule) // these do not concern a cluster without tenants
		return met && !c.Current().Has(rule)
	case edition.StopKeepsCache:
		return c.d.plan.Settings.Spill.Persist && len(c.d.membership.get().Masters) >= 3 && !c.Current().Has(rule)
	}
	s := &c.d.plan.Settings
	if !s.LeavesToEdition(rule) {
		return false
	}
	switch rule {
	case edition.TLS:
		return !s.TLS.Enabled
	case edition.LocalToken:
		return !s.AsksLocalUsersForToken(c.Current())
	case edition.BucketHTTPS:
		return !s.SecondLevel.Bucket.HTTPS
	case edition.OwnNewDirs:
		return userns.Rootless() && !c.Current().Has(rule)
	default:
		return false
	}
}

func (c *clusterEdition) oldDefaults() (all []httpapi.OldDefault) {
	for _, change := range edition.Changes(edition.Oldest, edition.Newest, edition.Cluster) {
		if rule := change.Rule; c.hasOldDefault(rule) {
			_, met := c.met.Load(rule)
			all = append(all, httpapi.OldDefault{Rule: rule, Met: met, Pending: c.Current().Has(rule), Step: c.step(rule)})
		}
	}
	return all
}

// step returns what an operator must do to apply a rule after a raise, or "" if the rule applies at once.
func (c *clusterEdition) step(rule edition.Rule) string {
	const withoutTLS = "; to go on without TLS, start each node with --tls=false"
	switch {
	case rule == edition.BucketHTTPS:
		return "stop and start the node; if the bucket has no HTTPS, first set ds_worker.args.obs_https_enabled=false"
	case rule != edition.TLS:
		return ""
	case certs.CheckToken(c.d.plan.Settings.Token) != nil:
		return "the token is too short for TLS, so stop all nodes, and start them with a new token from " +
			"`echo " + certs.TokenPrefix + "$(openssl rand -hex 16)`" + withoutTLS
	default:
		return "stop all nodes, start the masters once with --tls, and then start the others as before" + withoutTLS
	}
}
