package gates

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata/gate"
)

func TestFirstPull(t *testing.T) {
	given := func(known facts) func(*fixture) { return func(f *fixture) { f.set(f.image, known) } }
	failure := facts{err: errors.New("too few shards")}
	for _, test := range []struct {
		name, policy string
		prepare      func(*fixture)
		want         string
		admitted     bool
	}{
		{"unsigned", requireSignature, given(facts{}), unsigned, false},
		{"signed", requireSignature, func(f *fixture) { f.sign(f.image) }, served, true},
		{"the gate only reports", reportSignature, given(facts{}), served, false},
		{"a ban needs no gate", reportSignature, func(f *fixture) { f.Ban(f.image) }, banned, false},
		{"attested", requireProvenance, func(f *fixture) { f.attest(f.image, provenance) }, served, true},
		{"an attestation without a type is no signature", requireSignature, func(f *fixture) { f.attest(f.image, "") }, unsigned, false},
		{"clean", requireClean, given(facts{}), served, true},
		{"vulnerable", requireClean, given(vulnerable), cve, false},
		{"unknown is not clean", requireClean, given(facts{scan: gate.Scan{Unknown: "no feed"}}), "no feed", false},
		{"the verifier fails", requireSignature, given(failure), "too few shards", false},
		{"the scanner fails", requireClean, given(failure), "too few shards", false},
		{"the admission is not committed", requireClean, func(f *fixture) { f.Registry.Log.SetDown(true) }, "error: admit", false},
		{"no exception lifts a ban", requireSignature, func(f *fixture) {
			f.except("")
			f.Ban(f.image)
		}, banned, false},
		{"the signature is banned", requireSignature, func(f *fixture) {
			signature := f.attach("signature")
			known := f.signed(f.image)
			known.Signatures[0].Manifest = signature.Digest.String()
			f.set(f.image, known)
			f.Ban(signature)
		}, unsigned, false},
		{"the signed index is banned", requireSignature, func(f *fixture) {
			index := f.Index(app, f.image)
			f.set(f.image, f.signed(index))
			f.Ban(index)
		}, "is banned", false},
	} {
		run(t, test.name, test.policy, func(f *fixture) {
			test.prepare(f)
			f.expectPull(f.image, test.want)
			f.expectAdmitted(f.image, test.admitted)
		})
	}
}

func TestHowLongAnAdmissionLasts(t *testing.T) {
	for _, test := range []struct {
		name, policy string
		change       func(*fixture)
		want         string
	}{
		{"a new advisory", requireClean, func(f *fixture) { f.set(f.image, vulnerable) }, served},
		{"the signature is deleted", requireSignature, func(f *fixture) { f.set(f.image, facts{}) }, served},
		{"the signer gets another key", requireSignature, func(f *fixture) { f.setKey("second") }, unsigned},
		{"a ban", requireSignature, func(f *fixture) { f.Ban(f.image) }, banned},
		{"the gate requires something else", requireSignature, func(f *fixture) { f.SetPolicy(requireProvenance) }, "no attestation"},
	} {
		run(t, test.name, test.policy, func(f *fixture) {
			f.sign(f.image)
			f.expectPull(f.image, served)
			test.change(f)
			f.expectPull(f.image, test.want)
		})
	}
}

func TestExceptionsExpire(t *testing.T) {
	for _, test := range []struct{ name, vulnerability string }{{"for a repository", ""}, {"for a vulnerability", cve}} {
		run(t, test.name, requireClean, func(f *fixture) {
			f.set(f.image, vulnerable)
			f.except(test.vulnerability)
			f.expectPull(f.image, served)
			time.Sleep(time.Hour + time.Second)
			f.expectPull(f.image, cve)
		})
	}
}

func TestWithoutQuorum(t *testing.T) {
	run(t, "only what was admitted is served", requireClean, func(f *fixture) {
		f.expect(f.pull(f.image, true), "no quorum")
		f.expectPull(f.image, served)
		f.expect(f.pull(f.image, true), served)
		f.Ban(f.image)
		f.expect(f.pull(f.image, true), banned)
	})
}

func TestWaitingForAVerdict(t *testing.T) {
	incomplete := facts{Incomplete: true}
	run(t, "pulls share one verdict, which goes on without them", requireClean, func(f *fixture) {
		f.set(f.image, facts{delay: time.Minute})
		began := time.Now()
		var pulls sync.WaitGroup
		for range 10 {
			pulls.Go(func() { f.expectPull(f.image, checking) })
		}
		pulls.Wait()
		if time.Since(began) != 10*time.Second || f.lookups.Load() != 1 {
			f.Errorf("the pulls took %s and %d scans, want 10s and 1", time.Since(began), f.lookups.Load())
		}
		time.Sleep(time.Minute)
		f.expectAdmitted(f.image, true)
	})
	run(t, "a pull has its image scanned first, and a page does not", requireClean, func(f *fixture) {
		f.set(f.image, facts{scan: gate.Scan{Unknown: "a layer is yet to be read", Waiting: true}})
		manifest, err := f.Store.Manifest(f.Context(), app, f.image.Digest.String())
		f.Must(err)
		_, err = f.keeper.Check(f.Context(), app, manifest, false)
		f.Must(err)
		_, byPage := f.hurried.Load(manifest.GetDigest())
		f.expectPull(f.image, "yet to be read")
		if _, byPull := f.hurried.Load(manifest.GetDigest()); byPage || !byPull {
			f.Errorf("hurried by the page: %t, by the pull: %t", byPage, byPull)
		}
	})
	run(t, "the evidence arrives in time", requireSignature, func(f *fixture) {
		f.set(f.image, incomplete)
		time.AfterFunc(8*time.Second, func() { f.sign(f.image) })
		f.expectPull(f.image, served)
	})
	run(t, "the refusal has the last known reason", requireSignature, func(f *fixture) {
		f.set(f.image, incomplete)
		time.AfterFunc(time.Second, func() { f.set(f.image, facts{delay: time.Minute}) })
		f.expectPull(f.image, "has been read yet")
	})
	run(t, "a pull after signing joins no earlier verdict", requireSignature, func(f *fixture) {
		f.set(f.image, facts{delay: 15 * time.Second})
		f.expectPull(f.image, checking)
		f.sign(f.image)
		f.attach("signature")
		f.expectPull(f.image, served)
	})
	run(t, "a busy node refuses until the verdict that hangs times out", requireClean, func(f *fixture) {
		f.keeper.pending.Max = 1
		other := f.Image(app, "v2")
		f.set(f.image, facts{delay: time.Hour})
		f.expectPull(f.image, checking)
		f.expectPull(other, checking)
		time.Sleep(judgeTimeout)
		f.expectPull(other, served)
		f.expectAdmitted(f.image, false)
	})
}

// absent describes a manifest that nobody has pushed.
func absent(name string) v1.Descriptor {
	return v1.Descriptor{MediaType: v1.MediaTypeImageManifest, Digest: digest.FromString(name), Size: int64(len(name))}
}

func TestIndexes(t *testing.T) {
	run(t, "platforms are admitted with their index", requireClean, func(f *fixture) {
		attachment := f.attach("signature")
		f.set(attachment, facts{scan: gate.Scan{Unknown: "it is no image"}})
		f.expectPull(f.Index(app, f.image, attachment, absent("arm64")), served)
		f.expectAdmitted(f.image, true)
	})
	run(t, "one vulnerable platform in a nested index", requireClean, func(f *fixture) {
		f.set(f.image, vulnerable)
		f.expectPull(f.Index(app, f.Image(app, "clean"), f.Index(app, f.image)), cve)
	})
	run(t, "a missing platform comes within the index", requireClean, func(f *fixture) {
		embedded := absent("arm64")
		embedded.Data = []byte("arm64")
		f.expectPull(f.Index(app, f.image, embedded), "data or URLs")
	})
	run(t, "too many parts", requireClean, func(f *fixture) {
		parts := []v1.Descriptor{f.image}
		for i := range maxParts {
			parts = append(parts, absent(fmt.Sprint(i)))
		}
		f.expectPull(f.Index(app, parts[:maxParts]...), served)
		f.expectPull(f.Index(app, parts...), "too many to examine")
	})
}

func TestEvidenceIsExempt(t *testing.T) {
	run(t, "unless something in it could be run", requireSignature, func(f *fixture) {
		signature := f.attach("signature")
		f.expectPull(signature, served)
		f.expectPull(f.Index(app, signature), served)
		f.expectPull(f.Index(app, signature, f.image), unsigned)
		f.expectPull(f.Index(app, signature, absent("arm64")), unsigned)
		compressed := f.attach("\x1f\x8b is how gzip begins")
		f.expectPull(compressed, unsigned)
		f.expectPull(compressed, unsigned) // This answer comes from the cache.
	})
	run(t, "unless its bytes are unreadable or damaged", requireSignature, func(f *fixture) {
		layer := f.Blob(app, "application/spdx+json", "sbom")
		large := f.Manifest(app, v1.Manifest{Layers: []v1.Descriptor{layer}, Annotations: map[string]string{"a": strings.Repeat("a", 130<<10)}})
		f.Overwrite(layer, nil)
		f.expectPull(large, "error: ")
		f.Overwrite(layer, []byte("sbom"))
		f.expectPull(large, served)
		f.Overwrite(large, make([]byte, large.Size))
		f.expectPull(large, refusal.ErrManifestDamaged.Error())
	})
}

func TestCheckCopy(t *testing.T) {
	run(t, "only signatures that come along count", requireSignature, func(f *fixture) {
		image := f.Image("dev/app", "v2")
		copyTo := func(to string) string {
			return told(f.keeper.CheckCopy(f.Context(), "dev/app", to, image.Digest.String()))
		}
		f.set(image, f.signed(f.Index("dev/app", image)))
		f.expect(copyTo("test/app"), served)
		f.expect(copyTo(app), unsigned)
		f.sign(image)
		f.expect(copyTo(app), served)
		f.expectAdmitted(image, false)
		f.Ban(image)
		f.expect(copyTo("test/app"), banned)
	})
}
