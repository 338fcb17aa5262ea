package backup

import (
	"context"

	"github.com/atollregistry/atoll/node/settings"
)

// outages comes before the trail and the history, which would otherwise expire as they arrive.
func (r *restore) outages(ctx context.Context) error {
	return r.archive.ExportOutages(r.importer(ctx))
}

// keeping returns the settings by which backups expire. KeepFor is longer by the time in which the cluster did not serve.
func (r *round) keeping() settings.BackupConfig {
	cfg := r.cfg.BackupConfig
	if r.cfg.Cutoff != nil {
		cfg.KeepFor = r.now.Sub(r.cfg.Cutoff(r.now, cfg.KeepFor))
	}
	return cfg
}
