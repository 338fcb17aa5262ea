// Package findings compares the packages of images with the active feed of advisories. DESIGN.md has its data, invariants and
// failure cases.
package findings

import (
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/proto"
)

// Result has the findings of one platform's image.
type Result struct {
	vulnerabilities.Report
	// Relied names the signers whose statements have suppressed a finding.
	Relied []*proto.SignerRevision
}

// The call (finder.go follows):
//
//	// Of returns the findings of a manifest that is no index. Errors: metadata.ErrManifestUnknown, metadata.ErrUnavailable.
//	func (f *Finder) Of(ctx context.Context, repository, digest string) (*Result, error)
//
// A node has one, in parts.findings. Store.LocalAdvisories names the active feed.
