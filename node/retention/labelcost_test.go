package retention

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
)

func TestCostlyLabelsCountAsUnread(t *testing.T) {
	r := contentReader{rules: &policy.Retention{Labels: []string{"note=*" + strings.Repeat("a", 200) + "b"}}}
	for name, want := range map[string]bool{"note": true, "other": false} {
		var content retention.Content
		r.addLabels(&content, map[string]string{name: strings.Repeat("a", 1<<20)})
		if content.Unread != want {
			t.Errorf("a long label %s gives %+v", name, content)
		}
	}
}
