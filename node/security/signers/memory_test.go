package signers

import (
	"runtime"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/signtest"
)

// Envelopes are parsed in the node, before anybody knows who has made them.
func TestEnvelopesTakeMemoryByTheirSize(t *testing.T) {
	many := func(value string) string { return "[" + strings.Repeat(value+",", 2<<20/len(value)) + value + "]" }
	statement := []byte(`{"predicateType":"x:y","subject":` + many(`{"digest":{"":""}}`) + `}`)
	for name, content := range map[string][]byte{
		"log entries": []byte(`{"verificationMaterial":{"tlogEntries":` + many("{}") + `}}`),
		"subjects": encode(t, map[string]any{"dsseEnvelope": map[string]any{
			"payloadType": "application/vnd.in-toto+json", "payload": statement, "signatures": []struct{}{{}},
		}}),
	} {
		t.Run(name, func(t *testing.T) {
			r := newRegistry(t)
			image := r.image()
			r.push(r.trustKey("release").Sign(image))
			r.push(signtest.Referrer(image, signtest.BundleType, nil, signtest.Layer{MediaType: signtest.BundleType, Content: content}))
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			result := r.verify(image)
			runtime.ReadMemStats(&after)
			if times := (after.TotalAlloc - before.TotalAlloc) / uint64(len(content)); times > 8 || !result.SignedBy("release") {
				t.Errorf("the image is %q, which took %d times the envelope's size in memory", summary(result), times)
			}
		})
	}
}

func TestAPredicateMayHaveManyValues(t *testing.T) {
	r := newRegistry(t)
	image := r.image()
	r.push(r.trustKey("release").Attest(image, sbomPredicate, make([]int, 100_000)))
	r.expect(image, "release:"+sbomPredicate)
}
