package simtest

import (
	"fmt"
	"slices"
	"strings"
)

// crossing is a meeting of steps at which atoll is known to fail. Unless --cross names it, seeds don't draw it, or don't judge its
// outcome where the steps can't be kept apart. Whoever mends the fault deletes the crossing.
type crossing string

const (
	// An upstream answers 404 during an outage. Its images stay withdrawn.
	outageWith404 crossing = "outage-with-404"
	// An upstream deletes a digest when its tag moves forward. The status advises a ban.
	vanishingDigest crossing = "vanishing-digest"
)

var crossings = []crossing{outageWith404, vanishingDigest}

func (w *world) crosses(c crossing) bool { return slices.Contains(w.crossed, c) }

func (o *options) setCrossed(text string) error {
	for name := range strings.SplitSeq(text, ",") {
		switch {
		case name == "all":
			o.crossed = append(o.crossed, crossings...)
		case slices.Contains(crossings, crossing(name)):
			o.crossed = append(o.crossed, crossing(name))
		default:
			return fmt.Errorf("%q is no crossing: give all, or some of %s", name, joined(crossings))
		}
	}
	return nil
}
