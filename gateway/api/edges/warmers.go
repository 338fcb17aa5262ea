package edges

import (
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
)

// SplitWarmers reads a list of subjects with commas or spaces between them. A DN keeps its own.
func SplitWarmers(text string) []string {
	subjects := []string{}
	for _, entry := range policy.RejoinDNs(strings.Split(text, ",")) {
		if policy.LooksLikeDN(entry) {
			subjects = append(subjects, strings.TrimSpace(entry))
		} else {
			subjects = append(subjects, strings.Fields(entry)...)
		}
	}
	return subjects
}
