package unpack

import (
	"strings"

	"github.com/google/osv-scalibr/extractor/filesystem"
)

// bundledPython also finds the packages of bundled programs like the AWS CLI, which have a wheel's metadata in an egg's folder.
type bundledPython struct{ filesystem.Extractor }

// FileRequired implements filesystem.Extractor.
func (x bundledPython) FileRequired(file filesystem.FileAPI) bool {
	return strings.HasSuffix(file.Path(), ".egg-info/METADATA") || x.Extractor.FileRequired(file)
}
