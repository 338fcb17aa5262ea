package gates

import (
	"slices"
	"strings"
	"testing"
)

func TestTheStatusNamesAGateThatIsStoredWithoutAMode(t *testing.T) {
	run(t, "policy", reportSignature, func(f *fixture) {
		const note = "gate 1 of the policy has no mode, and only reports as before 0.8.0: give it one with 'atoll policy set'"
		if _, notes, err := f.keeper.Problems(f.Context()); err != nil || slices.Contains(notes, note) {
			f.Errorf("with a mode, the notes are %q: %v", notes, err)
		}
		stored, err := f.Store.Policy(f.Context())
		f.Must(err)
		stored.Text = []byte(strings.Replace(string(stored.GetText()), ", mode: report", "", 1))
		f.Must(f.Store.PutPolicy(f.Context(), stored.GetRevision(), stored))
		if _, notes, err := f.keeper.Problems(f.Context()); err != nil || !slices.Contains(notes, note) {
			f.Errorf("without a mode, the notes are %q: %v", notes, err)
		}
	})
}
