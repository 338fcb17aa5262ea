package unpack

import (
	"bytes"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/google/osv-scalibr/extractor/filesystem"
	"github.com/google/osv-scalibr/inventory"
)

// installedComposer also reads installed.json, in which Composer lists what it has installed, in the form of composer.lock.
type installedComposer struct{ filesystem.Extractor }

// FileRequired passes over the lock files that libraries bring along, since nothing is installed from them.
func (x installedComposer) FileRequired(file filesystem.FileAPI) bool {
	return strings.HasSuffix(file.Path(), "/composer/installed.json") || x.Extractor.FileRequired(file) && !strings.Contains("/"+file.Path(), "/vendor/")
}

// Extract also takes the bare list that Composer 1 writes.
func (x installedComposer) Extract(ctx context.Context, input *filesystem.ScanInput) (inventory.Inventory, error) {
	content, err := io.ReadAll(input.Reader)
	if err != nil {
		return inventory.Inventory{}, err
	}
	if bytes.HasPrefix(content, []byte("[")) {
		content = slices.Concat([]byte(`{"packages":`), content, []byte("}"))
	}
	input.Reader = bytes.NewReader(content)
	return x.Extractor.Extract(ctx, input)
}
