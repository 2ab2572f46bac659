package keyring

// What follows when the cluster was stopped, and started with another token.

import (
	"context"

	"yr/pkg/durable"
	"yr/pkg/secrets"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// The values of secrets.TokenChangedRecord, which name the next step.
const (
	voidingTokens step = ""
	replacingKey  step = "replace the key"
	reencrypting  step = "encrypt again"
)

// followChangedToken does the outstanding steps that come before until. Any master may repeat them.
func (s *Service) followChangedToken(ctx context.Context, until step) error {
	records := s.opt.Records
	for {
		r, found, err := records.Get(ctx, secrets.TokenChangedRecord)
		if !found || step(r.Value) == until {
			return err
		}
		txn := durable.Txn{If: []durable.Condition{{Key: r.Key, Revision: r.Revision}}}
		switch step(r.Value) {
		case voidingTokens:
			err = tokens.RevokeBefore(ctx, records, r.Revision)
			txn.Do = []durable.Write{
				{Key: r.Key, Value: []byte(replacingKey)}, {Key: rotationKey, Delete: true}, {Key: secrets.TokensRecord, Delete: true},
				s.audit("REPLACE", "token", "the cluster has started with another token; tenants' tokens are void"),
			}
		case replacingKey:
			err = s.requireKeys(ctx, "a new key")
			if yr.CodeOf(err) == yr.VersionMismatch { // such a node reads the key only once, so this waits for its upgrade
				return nil
			}
			if err == nil {
				err = records.ReplaceKey(ctx, s.opt.Keyring.Ring().Current)
			}
			txn.Do = []durable.Write{{Key: r.Key, Value: []byte(reencrypting)}, s.audit("REPLACE", "records' key", "")}
		default:
			err = records.Reencrypt(ctx)
			txn.Do = []durable.Write{{Key: r.Key, Delete: true}}
		}
		if err == nil {
			_, err = s.commit(ctx, txn)
		}
		if err != nil {
			return err
		}
	}
}
