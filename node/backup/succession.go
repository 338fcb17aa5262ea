package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/node/backup/place"
)

// takeOverTimeout bounds the wait for the lock, which the nodes' refused attempts take now and then.
const takeOverTimeout = time.Minute

// Predecessor is what a cluster needs to know of the one that it is to replace.
type Predecessor struct {
	Cluster string
	// Time is that of its last complete backup.
	Time time.Time
	// Addresses were its floating addresses.
	Addresses []string
	// CA is the one that its clients trust, in X.509; empty if the backup lacks it.
	CA []byte
}

// Predecessor describes the cluster whose backups are in the location; nil if there are none, or those of the cluster with the id own.
func (l Location) Predecessor(ctx context.Context, own string) (*Predecessor, error) {
	p, err := l.open()
	if err != nil {
		return nil, err
	}
	defer p.Close()
	if err := p.CheckKey(ctx, backupFile); err != nil {
		return nil, ignoreMissing(err)
	}
	summary, err := readSummary(ctx, p)
	if err != nil || summary.Cluster == own {
		return nil, ignoreMissing(err)
	}
	o, err := l.openBackup(ctx)
	if err != nil {
		return nil, err
	}
	defer func() { _ = o.close() }() // only read
	certificate, err := o.archive.RegistryCertificate()
	if err != nil {
		return nil, err
	}
	floating, err := o.archive.LocalFloatingAddresses()
	if err != nil {
		return nil, err
	}
	found := &Predecessor{Cluster: summary.Cluster, Time: summary.Time, CA: certificate.GetCa()}
	for _, record := range floating.GetAddresses() {
		found.Addresses = append(found.Addresses, record.GetAddress())
	}
	return found, nil
}

// TakeOver is Backup with blobs, into the place of the cluster that this one was restored from. The place then belongs to this cluster.
// A restore does not do that by itself, since it may be a drill beside a cluster that still runs. Error: ErrOtherCluster.
func (l Location) TakeOver(ctx context.Context, dataDir string, reread bool) (*BackupSummary, error) {
	deadline := time.Now().Add(takeOverTimeout)
	for {
		summary, err := l.backUpByHand(ctx, dataDir, byHand{blobs: true, reread: reread, takeOver: true})
		if err == nil {
			return summary, nil
		}
		if !errors.Is(err, place.ErrBusy) || time.Now().After(deadline) || loop.Sleep(ctx, dueInterval) != nil {
			return nil, fmt.Errorf("take over %s: %w", l.Path, err)
		}
	}
}

// checkSuccession fails unless this cluster has all of the place's last backup. Pruning would otherwise delete the only copy of the rest.
func (b *backup) checkSuccession(ctx context.Context) error {
	last, err := readSummary(ctx, b.place)
	if err != nil {
		return fmt.Errorf("find the last backup there: %w", err)
	}
	restored := b.archive.LocalSettings().GetRestore()
	if restored.GetComplete() && restored.GetClusterId() == last.Cluster && restored.GetLogIndex() == last.LogIndex {
		return nil
	}
	return fmt.Errorf("%w: the last backup of cluster %s has not been restored whole into this one: "+
		"finish 'atoll cluster restore' first, or use another folder or prefix", ErrOtherCluster, last.Cluster)
}

// avoidPredecessorsName adds the cluster's id to the name of its state if the place's former owner has left one with the same log index.
func (b *backup) avoidPredecessorsName(ctx context.Context) error {
	if b.archive.LocalSettings().GetRestore() == nil {
		return nil
	}
	err := b.checkFile(ctx, b.summary.Metadata)
	if !errors.Is(err, ErrOtherCluster) {
		return err
	}
	b.summary.Metadata = strings.TrimSuffix(b.summary.Metadata, stateSuffix) + "-" + b.archive.ClusterID() + stateSuffix
	return nil
}
