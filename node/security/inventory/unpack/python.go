package unpack

import (
	"bufio"
	"context"
	"io"
	"net/textproto"
	"slices"
	"strings"

	"github.com/google/osv-scalibr/extractor/filesystem"
	"github.com/google/osv-scalibr/inventory"
)

// bundledPython also finds the packages of bundled programs like the AWS CLI, which have a wheel's metadata in an egg's folder.
type bundledPython struct{ filesystem.Extractor }

// FileRequired implements filesystem.Extractor.
func (x bundledPython) FileRequired(file filesystem.FileAPI) bool {
	return strings.HasSuffix(file.Path(), ".egg-info/METADATA") || x.Extractor.FileRequired(file)
}

// Extract marks a package as private if it has a classifier for which PyPI refuses uploads.
func (x bundledPython) Extract(ctx context.Context, input *filesystem.ScanInput) (inventory.Inventory, error) {
	found, err := x.Extractor.Extract(ctx, input)
	if file, ok := input.Reader.(io.ReaderAt); ok && len(found.Packages) == 1 && hasPrivateClassifier(file) {
		found.Packages[0].Metadata = privateMark{}
	}
	return found, err
}

func hasPrivateClassifier(metadata io.ReaderAt) bool {
	text := bufio.NewReader(io.NewSectionReader(metadata, 0, maxTextBytes))
	fields, _ := textproto.NewReader(text).ReadMIMEHeader() // It returns the fields before a fault, and none for an archive.
	return slices.ContainsFunc(fields["Classifier"], func(classifier string) bool { return strings.HasPrefix(classifier, "Private ::") })
}
