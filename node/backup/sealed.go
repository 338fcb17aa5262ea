package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/keys/sealing"
)

// sealedIn returns the secrets of a backup that only their seal key brings back, and those that it has left out.
func sealedIn(archive *metadata.Store) (sealed []keys.SealedSecret, _ error) {
	secrets, err := archive.LocalSecrets()
	for _, secret := range secrets {
		if shown, _ := sealing.Describe(secret); secret.KeyID != "" && shown.Kind != "standby" { // No restore has a standby's token.
			sealed = append(sealed, shown)
		}
	}
	return sealed, err
}

// noteSealKeys adds this backup's to those that the place has noted for its other backups.
func (b *backup) noteSealKeys(ctx context.Context) error {
	all, _, err := list(ctx, b.place)
	if err != nil {
		return err
	}
	b.summary.SealKeys, b.summary.SecretsLeftOut = map[string][]string{}, 0
	for _, one := range all {
		if one.SealKeys != "" && one.Metadata != b.summary.Metadata {
			b.summary.SealKeys[one.Metadata] = strings.Split(one.SealKeys, ", ")
		}
	}
	sealed, err := sealedIn(b.archive.Store)
	for _, secret := range sealed {
		if secret.IsLeftOut() {
			b.summary.SecretsLeftOut++
		} else if ids := b.summary.SealKeys[b.summary.Metadata]; !slices.Contains(ids, secret.SealKey) {
			b.summary.SealKeys[b.summary.Metadata] = append(ids, secret.SealKey)
		}
	}
	return err
}

// nameLostSecrets warns of those that the cluster can't open.
func (r *restore) nameLostSecrets(ctx context.Context) {
	var sealing keys.Sealing
	_ = r.get(ctx, keys.GetSealing.Path, &sealing) // The restore has worked, so a failure only costs these warnings.
	for _, lost := range sealing.Lost {
		if lost.IsLeftOut() {
			r.warn(fmt.Sprintf("the secret of %s is not in the backup, which is neither encrypted nor sealed: run '%s'", lost, lost.Replace))
			continue
		}
		r.warn(fmt.Sprintf("%s needs the seal key %s: add that to seal-key-file on all nodes, or run '%s'", lost, lost.SealKey, lost.Replace))
	}
}
