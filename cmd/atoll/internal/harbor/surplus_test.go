package harbor

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/contents"
)

// storedAs reads manifests like "a :tag >part ^subject". A manifest or tag that ends with ! was made in the cluster, and so is unmarked.
func storedAs(text string) (stored []contents.StoredManifest) {
	for entry := range strings.SplitSeq(text, ",") {
		var m contents.StoredManifest
		for word := range strings.FieldsSeq(entry) {
			switch name, own := strings.CutSuffix(word, "!"); word[0] {
			case ':':
				m.Tags = append(m.Tags, contents.StoredTag{Name: name[1:], Imported: !own})
			case '>':
				m.Parts = append(m.Parts, name[1:])
			case '^':
				m.Subject = name[1:]
			default:
				if m.Digest = name; !own {
					m.SourcePushed = new(time.Now())
				}
			}
		}
		stored = append(stored, m)
	}
	return stored
}

func TestWhatIsWithdrawn(t *testing.T) {
	for name, c := range map[string]struct{ cluster, harbor, withdrawn, local string }{
		"equal sites":                      {"a :v1", "a v1", "", ""},
		"a deleted tag":                    {"a :v1 :v2", "a v1", "v2", ""},
		"a deleted image":                  {"a :v1, s ^a", "", "v1 s a", ""},
		"a deleted signature":              {"a :v1, s ^a", "a v1", "s", ""},
		"a tag that is yet to move":        {"a :v1", "b v1", "", ""},
		"an index goes before its parts":   {"a!, i :v1 >a >z, z!", "", "v1 i z a", ""},
		"a part that another index has":    {"a!, i >a, j >a", "j", "i", ""},
		"an index that was made here":      {"a :v1, i! :all! >a", "", "v1", "all"},
		"a tag that was pushed here":       {"a :v1 :mine!, s ^a", "", "v1", "mine"},
		"an image from another import":     {"a! :v1", "", "", "v1"},
		"a signature that was made here":   {"a :v1, s! ^a", "a v1", "", "s"},
		"an untagged image of the cluster": {"a!", "", "", "a"},
	} {
		has := func(reference string) bool { return slices.Contains(strings.Fields(c.harbor), reference) }
		words := func(items []item) string {
			var all []string
			for _, i := range items {
				all = append(all, cmp.Or(i.tag, i.digest))
			}
			return strings.Join(all, " ")
		}
		if got := surplusOf(storedAs(c.cluster), has, has); words(got.withdrawn) != c.withdrawn || words(got.local) != c.local {
			t.Errorf("%s: withdrawn %q and local %q, want %q and %q", name, words(got.withdrawn), words(got.local), c.withdrawn, c.local)
		}
	}
}
