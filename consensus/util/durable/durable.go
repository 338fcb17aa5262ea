// Package durable writes small files so that they survive a crash.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// NewSuffix ends the name under which WriteFile writes a file before it gets its own name. A crash may leave such a
// file behind.
const NewSuffix = ".new"

// WriteFile replaces the content of a file, which it creates if missing, readable by its owner only. After a crash or an
// error the file has either the old or the new content. Only one call at a time may write a file.
func WriteFile(path string, content []byte) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("write %s: %w", path, err)
		}
	}()
	file, err := os.OpenFile(path+NewSuffix, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := os.Rename(path+NewSuffix, path); err != nil {
		return err
	}
	return SyncFolder(filepath.Dir(path))
}

// SyncFolder makes the names in a folder durable: files that were created, renamed or deleted.
func SyncFolder(path string) error {
	if runtime.GOOS == "windows" { // which refuses to sync a folder, and runs no node
		return nil
	}
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}

// Publish is like WriteFile, for a file with a mode that other processes may write at the same time. place gives the complete file
// its name: os.Rename replaces an existing one, and os.Link fails with fs.ErrExist.
func Publish(path string, content []byte, mode fs.FileMode, place func(staged, path string) error) error {
	staged, err := os.CreateTemp(filepath.Dir(path), ".atoll-*"+NewSuffix)
	if err != nil {
		return err
	}
	defer os.Remove(staged.Name())
	_, err = staged.Write(content)
	if err := errors.Join(err, staged.Chmod(mode), staged.Sync(), staged.Close()); err != nil {
		return err
	}
	if err := place(staged.Name(), path); err != nil {
		return err
	}
	return SyncFolder(filepath.Dir(path))
}
