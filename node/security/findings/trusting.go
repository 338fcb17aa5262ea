package findings

import (
	"maps"

	"github.com/atollregistry/atoll/node/security/signers"
)

// Trusting returns a short-lived Finder for which the statements count that another verifier accepts. It shares the feeds and the
// folder of this one, and is only for calls of Of.
func (f *Finder) Trusting(verifier *signers.Verifier) *Finder {
	other := New(f.Config)
	other.Verifier = verifier
	other.emptyDir = f.emptyDir
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.Copy(other.feeds, f.feeds)
	return other
}
