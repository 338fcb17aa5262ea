package disk

import "os"

// Op is an operation that changes what is on the disk.
type Op string

// The operations that write and remove shards.
const (
	OpCreate     Op = "create"
	OpWrite      Op = "write"
	OpSync       Op = "sync"
	OpRename     Op = "rename"
	OpSyncFolder Op = "sync folder"
	OpRemove     Op = "remove"
)

// Step is the moment just before an operation, or just after it succeeded. A crash leaves something different on the disk at each
// step.
type Step struct {
	Op Op
	// Path is the file or folder; before OpCreate it is the folder of the new file.
	Path string
	// To is the new name in OpRename.
	To string
	// Done is set after the operation.
	Done bool
}

// watched returns calls that report each step to watch. Without watch it returns c itself, which costs nothing.
func (c Calls) watched(watch func(Step)) Calls {
	if watch == nil {
		return c
	}
	around := func(step Step, do func() error) error {
		watch(step)
		err := do()
		if err == nil {
			step.Done = true
			watch(step)
		}
		return err
	}
	watched := c
	watched.Create = func(dir, pattern string) (*os.File, error) {
		watch(Step{Op: OpCreate, Path: dir})
		f, err := c.Create(dir, pattern)
		if err == nil {
			watch(Step{Op: OpCreate, Path: f.Name(), Done: true})
		}
		return f, err
	}
	watched.Write = func(f *os.File, pieces [][]byte) error {
		return around(Step{Op: OpWrite, Path: f.Name()}, func() error { return c.Write(f, pieces) })
	}
	watched.Sync = func(f *os.File) error {
		return around(Step{Op: OpSync, Path: f.Name()}, func() error { return c.Sync(f) })
	}
	watched.Rename = func(from, to string) error {
		return around(Step{Op: OpRename, Path: from, To: to}, func() error { return c.Rename(from, to) })
	}
	watched.SyncDir = func(dir string) error {
		return around(Step{Op: OpSyncFolder, Path: dir}, func() error { return c.SyncDir(dir) })
	}
	watched.Remove = func(path string) error {
		return around(Step{Op: OpRemove, Path: path}, func() error { return c.Remove(path) })
	}
	return watched
}

// beforeRead tells Config.WatchReads that the contents of a file are about to be read.
func (d *Disk) beforeRead() {
	if d.watchReads != nil {
		d.watchReads(d.dir, false)
	}
}

// beforeLookup is beforeRead for a file's name, or the free space.
func (d *Disk) beforeLookup() {
	if d.watchReads != nil {
		d.watchReads(d.dir, true)
	}
}
