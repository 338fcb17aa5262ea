package settings

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/atollregistry/atoll/consensus/outside"
	"github.com/atollregistry/atoll/gateway/textfile"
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
	text, err := outside.Read(c.SealKeyFile, c.readOutsideData)
	if err != nil {
		return fmt.Errorf("seal-key-file: %w (docs/seal.md#when-something-fails)", err)
	}
	if err := keys.Load(text); err != nil {
		return fmt.Errorf("seal-key-file: %s: %w", c.SealKeyFile, err)
	}
	return nil
}

// readOutsideData refuses a file that every copy of a data folder would have.
func (c *Config) readOutsideData(path string) (string, error) {
	for _, folder := range c.Data {
		if isWithin(folder, path) {
			return "", fmt.Errorf("%s is in the data folder %s, where it protects nothing: move it to another disk", path, folder)
		}
	}
	return textfile.ReadText(path)
}

// isWithin follows the links of the path, but does not touch the folder, whose disk may hang.
func isWithin(folder, path string) bool {
	folder, _ = filepath.Abs(folder)
	path, _ = filepath.Abs(path)
	resolved, _ := filepath.EvalSymlinks(path) // It may not exist yet.
	prefix := folder + string(filepath.Separator)
	return strings.HasPrefix(path, prefix) || strings.HasPrefix(resolved, prefix)
}
