package cite

import (
	"strings"
	"testing"
)

func TestALineNamesOneSectionAlsoWhenShortened(t *testing.T) {
	own := Manual(strings.Repeat("long ", 100), "docs/tls.md#ports")
	relayed := Manual(Shorten(own, 200), "docs/alerts.md")
	if !strings.HasSuffix(relayed, "... (docs/tls.md#ports)") || len(relayed) > 200+len("...") {
		t.Errorf("another node shows %q", relayed)
	}
}
