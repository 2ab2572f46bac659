package packages

import (
	"context"
	"errors"
	"strings"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// DeleteAllOf deletes the packages of a tenant that has no functions left. Those that others have uploaded too stay theirs.
func (s *Store) DeleteAllOf(ctx context.Context, tenant yr.Tenant) error {
	for claim, err := range durable.All(ctx, s.opt.Records, uploadsPrefix) {
		if err != nil {
			return err
		}
		uri, isOwn := strings.CutSuffix(claim.Key[len(uploadsPrefix):], " "+string(tenant))
		if !isOwn {
			continue
		}
		p, err := s.Find(ctx, uri)
		if err == nil && p.claims.only(tenant) {
			err = s.revoke(ctx, p)
		}
		if err == nil || errors.Is(err, yr.ObjectNotFound) {
			err = s.apply(ctx, durable.Write{Key: claim.Key, Delete: true}, durable.Write{Key: p.chargeKey(tenant), Delete: true})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
