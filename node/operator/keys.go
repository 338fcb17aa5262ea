package operator

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
)

// RotateKeys replaces the keys that sign tokens and redirects. All clients have to log in again.
func (o *Operations) RotateKeys(ctx context.Context) (*keys.KeysRotated, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	err := o.Store.RotateKeys(ctx)
	o.RecordChange(ctx, "keys rotate", "keys", "", err)
	if err != nil {
		return nil, err
	}
	rotated := &keys.KeysRotated{}
	if keys := o.Store.TokenKeys(); len(keys) > 0 {
		rotated.TokenKey = keys[0].GetId()
	}
	return rotated, nil
}
