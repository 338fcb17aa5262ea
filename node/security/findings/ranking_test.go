package findings

import (
	"fmt"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/node/security/inventory"
)

func TestRankingKeepsTheWorstAndTheCommonest(t *testing.T) {
	r := ranker{spreads: map[string]vulnerabilities.Spread{}}
	common := vulnerabilities.Finding{ID: "common", Severity: vulnerabilities.Low}
	for i := range 2 * maxRanked {
		own := vulnerabilities.Finding{ID: fmt.Sprint(i), Severity: vulnerabilities.High}
		r.add(inventory.Image{Repository: own.ID}, []vulnerabilities.Finding{common, common, own})
	}
	r.add(inventory.Image{Repository: "worst"}, []vulnerabilities.Finding{{ID: "rare", Severity: vulnerabilities.Critical}})
	if len(r.worst) != maxRanked || r.worst[0].image.Repository != "worst" || r.worst[1].image.Repository != "0" {
		t.Errorf("the worst are %+v", r.worst)
	}
	if got := r.commonest(); len(got) != maxRanked || got[0].Images != 2*maxRanked || got[1].ID != "rare" {
		t.Errorf("the commonest are %+v", got)
	}
}
