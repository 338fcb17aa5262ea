package rescue

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/datafolder"
)

// The old log and state are in rescue/1. If the cluster is rolled back again during the rescue, the next ones go to rescue/2.

// ErrNothingLost says that a node has not stopped because of lost writes.
var ErrNothingLost = errors.New("no lost writes are known yet")

// Begin prepares the data folder of a stopped node for Rescue.Run, or continues that after a crash. Only a rescue runs the node from
// then on. With discard it also accepts a folder without lost writes, since the cluster may remember some that an earlier folder of
// the node had. Error: ErrNothingLost.
func Begin(path, name string, discard bool) (err error) {
	if _, err := os.Stat(filepath.Join(path, datafolder.IdentityFile)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("data folder %s has no %s: run the command with the settings of the node that has stopped", path, datafolder.IdentityFile)
	}
	folder, err := datafolder.Open(path, name)
	if errors.Is(err, datafolder.ErrInUse) {
		return fmt.Errorf("data folder %s is %w: first check that 'atoll status' names this node, %s, as the one that needs a rescue; "+
			"only then stop that process", path, datafolder.ErrInUse, name)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, folder.Close()) }()
	if err := folder.CheckRecovered(); err != nil {
		return err
	}
	lost, err := consensus.HasLostWrites(logConfig(folder, folder.Path))
	if err != nil {
		return err
	}
	if !lost && !discard && folder.CheckRescued() == nil {
		return fmt.Errorf("data folder %s: %w: a node finds them only when it meets its cluster, so start it once with 'atoll serve'; "+
			"if it has some, it stops and names this command (docs/recover.md#rescue-lost-writes)", path, ErrNothingLost)
	}
	if err := makeFolder(filepath.Join(path, datafolder.RescueDir)); err != nil || !lost {
		return err
	}
	return moveLogAndState(folder)
}

// moveLogAndState sets both aside. The log goes last: while it is in place, it tells the next run that this step is not done.
func moveLogAndState(folder *datafolder.Folder) error {
	earlier, err := setAside(folder)
	if err != nil {
		return err
	}
	aside := asideDir(folder, len(earlier)+1)
	if err := makeFolder(aside); err != nil {
		return err
	}
	next := folder.Identity
	next.Rejoining = true
	if err := folder.WriteIdentity(next); err != nil {
		return err
	}
	for _, dir := range []string{datafolder.StateDir, datafolder.RaftDir} {
		if err := datafolder.MoveAside(filepath.Join(folder.Path, dir), filepath.Join(aside, dir)); err != nil {
			return err
		}
	}
	return nil
}

func makeFolder(path string) error {
	if err := errors.Join(os.MkdirAll(path, 0o700), durable.SyncFolder(filepath.Dir(path))); err != nil {
		return fmt.Errorf("make a folder for the old log and state: %w", err)
	}
	return nil
}

func asideDir(folder *datafolder.Folder, number int) string {
	return filepath.Join(folder.Path, datafolder.RescueDir, strconv.Itoa(number))
}

// setAside returns the folders that have an old log and state, oldest first.
func setAside(folder *datafolder.Folder) (dirs []string, err error) {
	for {
		dir := asideDir(folder, len(dirs)+1)
		switch _, err := os.Stat(filepath.Join(dir, datafolder.RaftDir)); {
		case errors.Is(err, fs.ErrNotExist):
			return dirs, nil
		case err != nil:
			return nil, fmt.Errorf("look for the old log: %w", err)
		}
		dirs = append(dirs, dir)
	}
}

// logConfig returns the configuration for reading the node's log below dir. That needs no address, and returns all errors.
func logConfig(folder *datafolder.Folder, dir string) consensus.Config {
	cfg := folder.Consensus("offline", func(error) {})
	cfg.Dir, cfg.GroupID = filepath.Join(dir, datafolder.RaftDir), func() string { return folder.Identity.ClusterID }
	return cfg
}

// openOld opens a state that was set aside. After a crash the last writes are only in its log, so that is applied first.
func openOld(folder *datafolder.Folder, dir string, log zerolog.Logger, report *report) (*metadata.Archive, error) {
	machine, err := metadata.OpenMachine(metadata.MachineConfig{
		Dir: filepath.Join(dir, datafolder.StateDir), Logger: log, Verify: true, SealKeys: folder.SealKeys,
	})
	if err != nil {
		return nil, err
	}
	offline, err := consensus.OpenOffline(logConfig(folder, dir), machine)
	if err == nil {
		err = errors.Join(offline.ApplyAll(), offline.Close())
	}
	if errors.Is(err, consensus.ErrChecksum) || errors.Is(err, consensus.ErrLogLost) {
		report.say("The old log is damaged (%v), so only the old state is read. It may lack the last second before a crash.", err)
	} else if err != nil {
		return nil, errors.Join(err, machine.Close())
	}
	return metadata.ArchiveOf(machine), nil
}

// finish lets the node start as usual again, and returns where the old log and state are now.
func finish(folder *datafolder.Folder) (kept string, err error) {
	kept = filepath.Join(folder.Path, "rescued-"+time.Now().UTC().Format("20060102-150405.000"))
	return kept, datafolder.MoveAside(filepath.Join(folder.Path, datafolder.RescueDir), kept)
}
