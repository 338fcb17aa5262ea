package simtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/backup"
)

var backupKinds = []kind{
	{name: "back up", weight: 3, take: (*step).backUp},
	{name: "lose the site and restore", weight: 2, take: (*step).restoreSite},
	{name: "lose the quorum and recover", weight: 1, take: (*step).loseQuorum, alone: true},
}

// maxRestores bounds the new sites of a seed, each of which takes hosts and time.
const maxRestores = 3

// madeBackup is the last one that has ended without a fault.
type madeBackup struct {
	backup.Location
	began moment
	// dump is the site's at that time; nil if it was changing.
	dump *dump
}

// restore is an unfinished one.
type restore struct {
	from *madeBackup
	// running is set while the operator's command runs, and stirs has the world's after its last run.
	running bool
	stirs   int
	// alone says that nobody else has changed anything since it began.
	alone bool
}

func (w *world) scheduleFolder(s *site) string {
	folder := scratchFolder("scheduled-" + s.name)
	w.must(os.MkdirAll(folder, 0o700))
	return folder
}

// backUp adds a backup to the folder of the primary, which is encrypted for every other site.
func (s *step) backUp() {
	at := s.node(s.primary)
	if s.backingUp || at.site.restore != nil {
		return
	}
	s.backingUp = true
	defer func() { s.backingUp = false }()
	to := backup.Location{Path: scratchFolder("backups-" + at.site.name), KeyFile: scratchFolder("key-" + at.site.name)}
	if _, err := os.Stat(to.Path); err != nil && s.chance(50) {
		_ = backup.NewKey(to.KeyFile) // It may be there from a backup that has failed early.
	}
	if _, err := os.Stat(to.KeyFile); err != nil {
		to.KeyFile = ""
	}
	made := &madeBackup{Location: to, began: s.now(), dump: s.calmDump(at)}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	var summary *backup.BackupSummary
	var err error
	reread := s.chance(30)
	s.unlocked(func() { summary, err = to.Backup(ctx, at.config.Home(), true, reread) })
	if err == nil && summary.FaultCount > 0 {
		err = fmt.Errorf("it has faults: %q", summary.Faults)
	}
	s.tell("at %s: %s", at.name, told(err))
	if err != nil || at.site != s.primary {
		return
	}
	if made.dump != nil && made.dump.stirs != s.stirs {
		made.dump = nil
	}
	made.Path = filepath.Join(to.Path, summary.Metadata)
	s.backup = made
}

// restoreSite destroys all machines, and begins to restore the last backup into new ones. Clients come at once.
func (s *step) restoreSite() {
	if s.backup == nil || s.pair.promoting || s.moving || s.restores == maxRestores || s.primary.restore != nil {
		return
	}
	s.moving = true
	s.restores++
	from := s.backup
	next := s.form(s.dice, &site{sealKeys: s.sealKeys}, s.dice.oneOf(3, 3, 4))
	s.tell("%s is gone, and %s takes its place", s.primary.name, next.name)
	for _, m := range s.primary.machines {
		m.retire()
	}
	s.loseWrites(from.began)
	s.backup = from
	next.restore = &restore{from: from, stirs: s.stirs, alone: true}
	s.primary = next
	s.moving = false
	s.watch(next)
	s.spawn(func() { s.tell("%s", told(s.runRestore(s.node(next), false))) })
}

func (s *step) resumeRestore(at *machine) error {
	if at.site.restore == nil || at.site.restore.running {
		return errAvoided
	}
	return s.runRestore(at, true)
}

// runRestore runs the command, which takes its time. Before the closing checks, the operator's connection may break meanwhile.
func (s *step) runRestore(at *machine, resume bool) error {
	r := at.site.restore
	limit := 10 * time.Minute
	if !s.closing {
		s.network.SetSpeed(at.name, at.name, nettest.Speed{Delay: s.between(time.Millisecond, 100*time.Millisecond)})
		defer s.network.SetSpeed(at.name, at.name, lan)
		limit = s.dice.oneOf(limit, s.between(time.Second, 20*time.Second))
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	r.running = true
	end := s.stir()
	var summary *backup.RestoreSummary
	var err error
	s.unlocked(func() { summary, err = r.from.Restore(ctx, at.config.Home(), backup.RestoreOptions{Resume: resume}) })
	end()
	r.running = false
	r.alone = r.alone && s.stirs == r.stirs+2
	r.stirs = s.stirs
	if err != nil && strings.Contains(err.Error(), "is complete, so there is nothing to resume") { // The last answer of an earlier run was lost.
		at.site.restore = nil
		return nil
	}
	if err != nil {
		return err
	}
	if summary.FaultCount > 0 {
		return fmt.Errorf("it has faults: %q", summary.Faults)
	}
	at.site.restore = nil
	if now := s.calmDump(at); now != nil && r.from.dump != nil && r.alone && now.stirs == r.stirs {
		s.report.Taken[checkOfRestore]++
		s.insist(copiesAreEqual, 0, func() error { return compareCopy(r.from.dump.text, now.text, pauses) })
	}
	return nil
}
