package server

// The cluster's edition. Raising it and registering a node both hold Server.writing, so no member is ever older than
// the edition.

import (
	"context"

	"yr/master/masterpb"
	"yr/pkg/cluster"
	"yr/pkg/edition"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

const raiseOp = "raise the edition"

// Facts has the cluster's edition and its masters; cluster.Facts implements it.
type Facts interface {
	Edition(ctx context.Context) (edition.Edition, error)
	SetEdition(ctx context.Context, e edition.Edition) error
	Masters(ctx context.Context) ([]cluster.Master, error)
}

func (r *reign) edition() edition.Edition {
	e, _ := r.storedEdition.Load().(edition.Edition)
	return e
}

func (s *Server) loadEdition(ctx context.Context, r *reign) error {
	if s.options.Facts == nil {
		return nil
	}
	e, err := s.options.Facts.Edition(ctx)
	r.storedEdition.Store(e)
	return err
}

// Edition implements masterpb.MasterServer.
func (s *Server) Edition(ctx context.Context, q *masterpb.EditionRequest) (*masterpb.EditionResponse, error) {
	return decide(ctx, s, 0, func(r *reign) (*masterpb.EditionResponse, error) {
		to, err := edition.Parse(q.GetRaiseTo())
		if err == nil && to != "" {
			err = s.raiseEdition(ctx, r, to, q.GetDryRun())
		}
		return &masterpb.EditionResponse{Edition: string(r.edition())}, err
	})
}

func (s *Server) raiseEdition(ctx context.Context, r *reign, to edition.Edition, dryRun bool) error {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	switch current := r.edition(); {
	case to.Before(current):
		return yr.E(raiseOp, yr.ParamInvalid, "the cluster has edition %s, which cannot be lowered to %s; "+
			"to get an old default back, start the nodes with the option that docs/editions.md names", current, to)
	case !current.Before(to):
		return nil
	case s.options.Facts == nil:
		return yr.E(raiseOp, yr.ParamInvalid, "a cluster without masters has no edition; use the options of its workers")
	}
	try, cancel := context.WithTimeout(r.life, writeTimeout)
	defer cancel()
	masters, err := s.options.Facts.Masters(try)
	if err != nil {
		return err
	}
	if err := s.checkVersionsFor(r, to, masters); err != nil || dryRun {
		return err
	}
	if err := s.options.Facts.SetEdition(try, to); err != nil {
		r.end(err) // The write may have happened. The next term reads the registry, and the client asks again.
		return err
	}
	r.storedEdition.Store(to)
	s.options.Log.Info().Stringer("edition", to).Msg("the cluster's edition was raised")
	return nil
}

// checkVersionsFor fails while a member is older than an edition. A stopped master counts too, because it can be
// elected before it registers.
func (s *Server) checkVersionsFor(r *reign, e edition.Edition, masters []cluster.Master) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.doubted {
		return yr.E(raiseOp, yr.Communication, "the leader is reading the list of nodes again; try again in a moment")
	}
	if err := skew.Require(s.table.Oldest(), "edition "+e.String(), e.String()); err != nil {
		return err
	}
	for _, m := range masters {
		if record, _ := s.table.Record(m.Node); skew.Compare(record.Version, e.String()) < 0 {
			return yr.E(raiseOp, yr.VersionMismatch, "master %s is down, and may return with a yr that is older than "+
				"edition %s; start it with this release, or run `yr masters remove %s`", m.Node, e, m.Node)
		}
	}
	return nil
}
