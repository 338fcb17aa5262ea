package advisories

import (
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

const (
	malformed = "they are malformed or too large"
	noPackage = "they name no package"
	// maxDropReasons bounds the reasons, since records can name any ecosystem.
	maxDropReasons = 64
)

// whyNoTable says why the records of an ecosystem and release are dropped.
func whyNoTable(table string) string {
	switch name, _, _ := strings.Cut(table, ":"); {
	case name == "":
		return noPackage
	case slices.Contains(Ecosystems(), name):
		return "atoll compares no image with their product or release of " + name
	default:
		return fmt.Sprintf("atoll does not know the ecosystem %.40q", name)
	}
}

// drop counts a record that the feed will lack.
func (c *Compiler) drop(id, reason string) {
	if reason == malformed {
		c.feed.Malformed++
	}
	byReason := func(d vulnerabilities.Dropped, reason string) int { return strings.Compare(d.Reason, reason) }
	i, known := slices.BinarySearchFunc(c.feed.Dropped, reason, byReason)
	if !known && len(c.feed.Dropped) >= maxDropReasons {
		reason = "they can't be used for other reasons"
		i, known = slices.BinarySearchFunc(c.feed.Dropped, reason, byReason)
	}
	if !known {
		c.feed.Dropped = slices.Insert(c.feed.Dropped, i, vulnerabilities.Dropped{Reason: reason})
	}
	dropped := &c.feed.Dropped[i]
	dropped.Records++
	if len(dropped.Examples) < maxExamples {
		dropped.Examples = append(dropped.Examples, shorten(id))
	}
}
