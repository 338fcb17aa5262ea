package disk

import (
	"os"
	"path/filepath"
)

// Scratch returns a file for so many bytes, which vanishes when it is closed.
func (d *Disk) Scratch(bytes int) (*os.File, error) {
	if err := d.RequireSpace(bytes); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(filepath.Join(d.dir, unfinishedFolder), "scratch")
	if err != nil {
		return nil, err
	}
	_ = os.Remove(file.Name()) // Otherwise the next start deletes it.
	return file, nil
}
