package operator

import (
	"testing"
	"time"

	"github.com/atollregistry/atoll/node/operator/internal/tally"
)

func TestRestsDoNotLengthenAMarginsLife(t *testing.T) {
	for _, paced := range []bool{false, true} {
		measured := tally.Result[measuredMargin]{Value: measuredMargin{paced: paced}, At: time.Now().Add(-time.Hour), Took: time.Minute}
		if got := marginLasts(measured); got == paced {
			t.Errorf("an hour after a measurement of a minute (paced: %v), it lasts: %v", paced, got)
		}
	}
}
