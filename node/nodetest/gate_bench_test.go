package nodetest

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	atoll "github.com/atollregistry/atoll/proto"
)

// BenchmarkGatedManifest gets manifests by digest from a repository without a gate and from one whose gate enforces, in turns. It
// reports the medians, and what the gate costs as a factor: for an image or its part, and for a part that has come after its index was
// admitted, as in a cache. One node without TLS and logins answers fastest, so a gate's share is largest there:
//
//	go test ./node/nodetest -run '^$' -bench GatedManifest -benchtime 20000x
func BenchmarkGatedManifest(b *testing.B) {
	c := Start(b, 1)
	m, store, ctx := c.Members[0], c.Members[0].running().Metadata(), b.Context()
	open, openErr := c.PushImage("open/app", "v1", nil, m)
	image, imageErr := c.PushImage("prod/app", "v1", nil, m)
	part, partErr := c.PushImage("prod/app", "v2", nil, m)
	index := fmt.Sprintf(`{"schemaVersion":2,"manifests":[{"mediaType":%q,"digest":%q,"size":7}]}`, manifestType, part)
	c.putManifest(b, "prod/app", "all", "application/vnd.oci.image.index.v1+json", index)
	signer := &atoll.Signer{Name: "release"}
	err := errors.Join(openErr, imageErr, partErr, store.PutSigner(ctx, signer, 0))
	proofs, clean := []*atoll.Proof{{Signer: "release", Revision: signer.GetRevision()}}, []*atoll.Examination{{Feed: Digest(nil)}}
	err = errors.Join(err, store.Admit(ctx, []*atoll.Admission{
		{Repository: "prod/app", Digest: image, Proofs: proofs, Examinations: clean},
		{Repository: "prod/app", Digest: Digest([]byte(index)), Proofs: proofs, Examinations: clean},
		{Repository: "prod/app", Digest: part, Examinations: clean},
	}))
	if err != nil {
		b.Fatal(err)
	}
	c.setPolicy(`{rules: [], gates: [{repositories: ["prod/**"], signed-by: [release], vulnerabilities: {severity: high}, mode: enforce}]}`)
	names, paths := []string{"open", "image", "late-part"}, []string{"open/app/manifests/" + open, "prod/app/manifests/" + image, "prod/app/manifests/" + part}
	client, took := &http.Client{Transport: &http.Transport{}}, make([][]time.Duration, len(paths))
	defer client.CloseIdleConnections()
	for b.Loop() {
		for i, path := range paths {
			begun := time.Now()
			response, err := client.Get(m.URL() + "/v2/" + path)
			if err != nil || response.StatusCode != http.StatusOK {
				b.Fatal(path, response, err)
			}
			_, _ = io.Copy(io.Discard, response.Body)
			_ = response.Body.Close()
			took[i] = append(took[i], time.Since(begun))
		}
	}
	median := func(i int) float64 { return slices.Sorted(slices.Values(took[i]))[len(took[i])/2].Seconds() }
	for i, name := range names {
		b.ReportMetric(median(i)*1e6, "us-"+name)
		b.ReportMetric(median(i)/median(0), "x-"+name)
	}
}
