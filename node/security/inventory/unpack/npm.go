package unpack

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"regexp"
	"strings"

	"github.com/google/osv-scalibr/extractor/filesystem"
	"github.com/google/osv-scalibr/inventory"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// lenientNPM reads every package.json that npm would install. The extractor alone fails at a byte order mark, and at fields like
// contributors if they have an unusual type.
type lenientNPM struct{ filesystem.Extractor }

// Extract hands on only the fields that say which package it is, and whether it is one of npm.
func (x lenientNPM) Extract(ctx context.Context, input *filesystem.ScanInput) (inventory.Inventory, error) {
	content, err := io.ReadAll(input.Reader)
	if err != nil {
		return inventory.Inventory{}, err
	}
	var identity struct {
		Name        json.RawMessage `json:"name"`
		Version     json.RawMessage `json:"version"`
		Engines     json.RawMessage `json:"engines"`
		Contributes json.RawMessage `json:"contributes"`
		Unity       json.RawMessage `json:"unity"`
		Private     json.RawMessage `json:"private"`
	}
	if err := json.Unmarshal(bytes.TrimPrefix(content, []byte("\ufeff")), &identity); err != nil {
		return inventory.Inventory{}, err
	}
	isExtension := bytes.Contains(identity.Engines, []byte(`"vscode"`)) || bytes.HasPrefix(identity.Contributes, []byte("{"))
	if isExtension { // The extractor would pass over it.
		identity.Engines, identity.Contributes = nil, nil
	}
	isPrivate := string(identity.Private) == "true" && !mayBeDownloaded(input.Path)
	identity.Private = nil
	if content, err = json.Marshal(identity); err != nil {
		return inventory.Inventory{}, err
	}
	input.Reader = bytes.NewReader(content)
	found, err := x.Extractor.Extract(ctx, input)
	if isExtension && len(found.Packages) > 0 {
		found.Packages[0].PURLType = string(packages.Extension)
	}
	if isPrivate && len(found.Packages) > 0 {
		found.Packages[0].Metadata = privateMark{}
	}
	return found, err
}

// pnpmLocalPath matches where pnpm copies a package of the workspace to.
var pnpmLocalPath = regexp.MustCompile(`^\.pnpm/(@?[^@/]+@)?file\+[^/]+/node_modules/(@[^/]+/)?[^/]+/package\.json$`)

// mayBeDownloaded reports whether a package.json is among installed dependencies. Malware could call itself private there.
func mayBeDownloaded(name string) bool {
	_, below, installed := strings.Cut("/"+name, "/node_modules/")
	return installed && !pnpmLocalPath.MatchString(below)
}

// pnpmPath matches where pnpm installs a package from a registry: .pnpm/@scope+name@1.2.3_peers/node_modules/@scope/name.
var pnpmPath = regexp.MustCompile(`/\.pnpm/(@?[^@/]+)@(\d+\.\d+\.\d+[^_/]*)[^/]*/node_modules/(.+)/package\.json$`)

// installedByPNPM returns the package that the path of a package.json names, or nil. pnpm makes such files hard links into its store,
// where they are named by their hash, so a stream may have passed their content.
func installedByPNPM(name string) *proto.ListedFile {
	parts := pnpmPath.FindStringSubmatch(name)
	if parts == nil || strings.Replace(parts[1], "+", "/", 1) != parts[3] {
		return nil
	}
	return &proto.ListedFile{Packages: []*proto.ListedPackage{{Type: string(packages.NPM), Name: clean(parts[3]), Version: clean(parts[2])}}}
}
