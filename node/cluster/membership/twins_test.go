package membership

import (
	"testing"

	atoll "github.com/atollregistry/atoll/proto"
)

func TestOnlyATwinMeetsANonceForTheFirstTime(t *testing.T) {
	const nonce = 7
	var own, twin nonces
	own.meet(nonce)
	if isFromTwin(&atoll.IdentifyResponse{NonceCount: own.meet(nonce)}) {
		t.Error("one process at two addresses is taken for two")
	}
	if !isFromTwin(&atoll.IdentifyResponse{NonceCount: twin.meet(nonce)}) {
		t.Error("two processes are taken for one")
	}
}

// Twins that find each other must not both end.
func TestOneTwinYields(t *testing.T) {
	for name, test := range map[string]struct{ stays, goes *atoll.IdentifyResponse }{
		"the one with a leader stays": {&atoll.IdentifyResponse{NonceCount: 1, Led: true, RunningMs: 1}, &atoll.IdentifyResponse{NonceCount: 1, RunningMs: 9}},
		"else the older one":          {&atoll.IdentifyResponse{NonceCount: 1, RunningMs: 9}, &atoll.IdentifyResponse{NonceCount: 1, RunningMs: 1}},
	} {
		if yieldsTo(test.stays, test.goes) || !yieldsTo(test.goes, test.stays) {
			t.Error(name)
		}
	}
}

func TestNoncesAreBounded(t *testing.T) {
	var n nonces
	if first, second, none := n.meet(7), n.meet(7), n.meet(0)+n.meet(0); first != 1 || second != 2 || none != 2 {
		t.Errorf("counted %d, %d and %d", first, second, none)
	}
	for nonce := range uint64(maxNonces) {
		n.meet(100 + nonce)
	}
	if count := n.meet(7); count != 1 || len(n.recent) != maxNonces {
		t.Errorf("counted %d, and remembers %d", count, len(n.recent))
	}
}
