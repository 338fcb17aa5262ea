package apply

import (
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const gatedFile = `
policy: {rules: [], gates: [{repositories: ["prod/**"], signed-by: [release]MODE}]}
projects: {pay: {rules: {gates: [{signed-by: [release]MODE}]}}}
`

var (
	withoutMode = strings.ReplaceAll(gatedFile, "MODE", "")
	reporting   = strings.ReplaceAll(gatedFile, "MODE", ", mode: report")
)

func (f *fixture) wantModes(when, want string) {
	f.t.Helper()
	var modes []string
	for _, gate := range f.Store.LocalPolicy().AllGates() {
		modes = append(modes, gate.Mode())
	}
	if got := strings.Join(modes, " "); got != want {
		f.t.Errorf("%s, the gates have the modes %q, want %q", when, got, want)
	}
}

// forgetModes leaves the stored texts as a release before 0.8.0 has written them.
func (f *fixture) forgetModes() {
	f.t.Helper()
	forget := func(rules *proto.Policy) {
		rules.Text = []byte(strings.ReplaceAll(string(rules.GetText()), ", mode: report", ""))
	}
	stored, err := f.Store.Policy(f.t.Context())
	f.must(err)
	forget(stored)
	f.must(f.Store.PutPolicy(f.t.Context(), stored.GetRevision(), stored))
	f.must(f.Store.EditProject(f.t.Context(), "pay", func(_ *policy.Compiled, current *proto.Project) (metadata.ProjectEdit, error) {
		forget(current.GetRules())
		return metadata.ProjectEdit{Next: current}, nil
	}))
}

func TestAGateInAFileEnforces(t *testing.T) {
	f := newFixture(t)
	f.applied(keeping, withoutMode)
	f.wantModes("without a mode", "enforce enforce")
	f.wantChanges(keeping, withoutMode)
	f.applied(watching, reporting)
	f.wantModes("with mode: report", "report report")
	f.applied(watching, withoutMode)
	f.wantModes("once that is deleted", "enforce enforce")
}

func TestStoredGatesKeepTheirMode(t *testing.T) {
	f := newFixture(t)
	f.applied(keeping, reporting)
	f.forgetModes()
	f.wantChanges(pruning, withoutMode)
	f.applied(keeping, strings.ReplaceAll(withoutMode, "gates:", "immutable: [{repositories: [pay/app], tags: [v1]}], gates:"))
	f.wantModes("after another rule was added", "report report")

	other := newFixture(t)
	other.applied(keeping, f.dumped())
	other.wantModes("in a cluster that got the dump", "report report")

	f.applied(keeping, f.dumped())
	f.applied(keeping, withoutMode)
	f.wantModes("after they had a mode, and lost it", "enforce enforce")
}

func TestAnUnchangedFileEnforcesNoGateUnattended(t *testing.T) {
	f := newFixture(t)
	f.applied(watching, reporting)
	records, err := f.Store.LocalProvenance()
	f.must(err)
	for _, record := range records { // Earlier releases have recorded the same for a gate without a mode, but no marks.
		record.Parts = slices.DeleteFunc(record.Parts, func(part string) bool { return strings.HasPrefix(part, statedPart) })
	}
	f.must(f.Store.PutProvenance(t.Context(), records))
	f.wantChanges(watching, withoutMode)
	f.applied(watching, strings.ReplaceAll(withoutMode, "gates:", "immutable: [{repositories: [pay/app], tags: [v1]}], gates:"))
	f.wantModes("after another rule was added", "report report")
}
