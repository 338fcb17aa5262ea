package backup

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/node/backup/place"
)

// The name of a scheduled backup's state is all the record there is of it. It gets that name only after its blobs are durable:
//
//	metadata-LOGINDEX[-CLUSTER].TIME[.partial[.incomplete]].atoll
var scheduledForm = regexp.MustCompile(`^metadata-[0-9]{20}(-[0-9a-f-]{36})?\.([0-9T]{15}Z)(\.partial(?:\.incomplete)?)?\.atoll$`)

const (
	timeInName    = "20060102T150405Z"
	partialInName = ".partial"
	// incompleteInName is also in the names of manual backups.
	incompleteInName = ".incomplete"
)

// Kinds of backups in a folder.
const (
	// KindGood was made on a schedule, with all its blobs.
	KindGood = "good"
	// KindPartial lacks blobs that the cluster could not read, or is incomplete.
	KindPartial = "partial"
	// KindManual was made or renamed by an operator, and is never removed.
	KindManual = "manual"
)

// Listed is a backup in a folder.
type Listed struct {
	// Metadata is the name of the file with its state.
	Metadata string    `json:"metadata"`
	Time     time.Time `json:"time"`
	Kind     string    `json:"kind"`
	// Current marks the one that a restore of the folder takes.
	Current bool `json:"current"`
	// Incomplete marks that of a standby that lacked part of its primary.
	Incomplete bool `json:"incomplete,omitempty"`
	// SealKeys has the ids of those that its secrets need, with commas, if backup.json has them. A check always tells.
	SealKeys string `json:"seal_keys,omitempty"`
	// recovery tells backups from before and after each recovery of the cluster apart.
	recovery string
}

// List returns the backups in a folder, newest first.
func (l Location) List(ctx context.Context) ([]Listed, error) {
	p, err := l.open()
	if err != nil {
		return nil, err
	}
	defer p.Close()
	if err := p.CheckKey(ctx, backupFile); err != nil {
		return nil, err
	}
	all, _, err := list(ctx, p)
	return all, err
}

// list returns the backups in a place, newest first, and the summary of the current one.
func list(ctx context.Context, p *place.Place) ([]Listed, BackupSummary, error) {
	files, err := p.Top(ctx)
	if err != nil {
		return nil, BackupSummary{}, err
	}
	all := []Listed{}
	current, err := currentSummary(ctx, p)
	for _, file := range files {
		if !strings.HasSuffix(file.Name, stateSuffix) {
			continue
		}
		one := readName(file.Name)
		one.SealKeys = strings.Join(current.SealKeys[file.Name], ", ")
		if one.Current = one.Metadata == current.Metadata; one.Kind == KindManual {
			one.Time = file.Modified.UTC()
		}
		all = append(all, one)
	}
	slices.SortStableFunc(all, func(a, b Listed) int { return a.Time.Compare(b.Time) })
	slices.Reverse(all)
	return all, current, err
}

// readName returns what the name of a state's file says.
func readName(name string) Listed {
	one := Listed{Metadata: name, Kind: KindManual, Incomplete: strings.Contains(name, incompleteInName)}
	parts := scheduledForm.FindStringSubmatch(name)
	if parts == nil {
		return one
	}
	if when, err := time.Parse(timeInName, parts[2]); err == nil {
		one.Kind, one.Time, one.recovery = KindGood, when, parts[1]
		if parts[3] != "" {
			one.Kind = KindPartial
		}
	}
	return one
}

// scheduledName returns the file name of a scheduled backup's state. plain is from stateName.
func scheduledName(plain string, summary *BackupSummary) string {
	name := strings.TrimSuffix(plain, stateSuffix) + "." + summary.Time.Format(timeInName)
	if summary.FaultCount > 0 {
		name += partialInName
	}
	return name + stateSuffix
}

// currentSummary returns what backup.json says; nothing if it can't be read, or the state that it names is gone. It fails only
// if the place does not answer.
func currentSummary(ctx context.Context, p *place.Place) (BackupSummary, error) {
	summary, err := readSummary(ctx, p)
	if err == nil {
		_, err = p.Stat(ctx, filepath.Base(summary.Metadata))
	}
	switch {
	case err == nil:
		return summary, nil
	case errors.Is(err, place.ErrUnreachable):
		return BackupSummary{}, err
	}
	return BackupSummary{}, ctx.Err()
}

// isGood reports whether a backup has all that a restore needs.
func (s BackupSummary) isGood() bool { return s.WithBlobs && s.FaultCount == 0 && s.Deleted == 0 }
