package rules

import (
	"slices"
	"testing"
)

func TestListsOfTagPatterns(t *testing.T) {
	for value, want := range map[string][]string{
		"v*, latest":                 {"v*", "latest"},
		`regex:v\d{1,3}|[a,b]{2,}`:   {`regex:v\d{1,3}|[a,b]{2,}`},
		"regex:v[0-9]+,latest":       nil,
		"regex:main|v[0-9]+,latest":  nil,
		"latest,regex:v[0-9]+":       nil,
		"not:regex:pr-[0-9]+,latest": nil,
		"regex:{main,latest}":        nil,
	} {
		if got, err := tagPatterns([]string{value}); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: got %q, %v, want %q", value, got, err, want)
		}
	}
}
