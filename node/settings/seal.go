package settings

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/seal"
)

// SealKeys reads seal-key-file; nil if there is none.
func (c *Config) SealKeys() (*seal.Keys, error) {
	if c.SealKeyFile == "" {
		return nil, nil
	}
	keys := &seal.Keys{}
	return keys, c.LoadSealKeys(keys)
}

// LoadSealKeys reads that file again.
func (c *Config) LoadSealKeys(keys *seal.Keys) error {
	for _, folder := range c.Data {
		if isWithin(folder, c.SealKeyFile) { // Every copy of the folder would have the key.
			return fmt.Errorf("seal-key-file: %s is in the data folder %s, where it protects nothing: move it to another disk", c.SealKeyFile, folder)
		}
	}
	text, err := outside.Read(c.SealKeyFile, textfile.ReadText)
	if err != nil {
		return fmt.Errorf("seal-key-file: %w (docs/seal.md#when-something-fails)", err)
	}
	if err := keys.Load(text); err != nil {
		return fmt.Errorf("seal-key-file: %s: %w", c.SealKeyFile, err)
	}
	return nil
}

// isWithin follows the links of both paths.
func isWithin(folder, path string) bool {
	below, err := filepath.Rel(realPath(folder), realPath(path))
	return err == nil && filepath.IsLocal(below)
}

// realPath leaves the links in a path that does not exist yet, or whose disk hangs.
func realPath(path string) string {
	absolute, _ := filepath.Abs(path)
	resolved, _ := outside.Read(absolute, filepath.EvalSymlinks)
	return cmp.Or(resolved, absolute)
}
