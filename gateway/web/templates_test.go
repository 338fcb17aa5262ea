package web

import "testing"

// A node parses a page only when it is first shown, so a mistake in one does not keep it from starting.
func TestEveryTemplateParses(t *testing.T) {
	for name, parse := range pageTemplates() {
		if parse().Lookup(name+".html") == nil {
			t.Errorf("the page %s lacks its own file", name)
		}
	}
}
