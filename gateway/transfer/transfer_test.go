package transfer_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/layout"
	"github.com/atollregistry/atoll/gateway/transfer/live"
	"github.com/atollregistry/atoll/gateway/transfer/outbound"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func start(t *testing.T) (*registrytest.Registry, *live.Registry) {
	r := registrytest.New(t, registrytest.Options{})
	client := must(outbound.New(outbound.Config{URL: r.URL, Stall: 2 * time.Second}))
	t.Cleanup(client.Close)
	return r, must(live.New(r.URL, client))
}

var quick = transfer.Options{RetryPause: time.Millisecond}

// carry copies into a tar file, and checks that all in there can be copied out again.
func carry(t *testing.T, source transfer.Source, patterns ...string) (*transfer.Report, *layout.Reader) {
	t.Helper()
	file := must(os.Create(filepath.Join(t.TempDir(), "out.tar")))
	defer file.Close()
	target := layout.NewTar(file)
	report := must(transfer.Copy(t.Context(), source, target, must(transfer.Select(t.Context(), source, patterns, "")), quick))
	if err := target.Finish(); err != nil {
		t.Fatal(err)
	}
	written := must(layout.Open(file.Name()))
	t.Cleanup(func() { written.Close() })
	again := must(transfer.Copy(t.Context(), written, layout.NewTar(io.Discard), must(transfer.Select(t.Context(), written, nil, "")), quick))
	if again.Faults > 0 || again.Tags != report.Tags || again.Manifests != report.Manifests {
		t.Fatalf("the file has %+v after %+v", again, report)
	}
	return report, written
}

func tagFor(d v1.Descriptor, suffix string) string { return "sha256-" + d.Digest.Encoded() + suffix }

func TestWholeGraph(t *testing.T) {
	r, source := start(t)
	one, two := r.Image("app", "", []byte("base"), []byte("one")), r.Image("app", "", []byte("base"), []byte("two"))
	index := r.Index("app", "v1", one.Descriptor, r.Index("app", "", two.Descriptor))
	sbom := r.Referrer("app", two.Descriptor, "application/sbom", []byte("sbom"))
	signature := r.Referrer("app", sbom.Descriptor, "application/signature", []byte("of the sbom"))
	r.Image("app", tagFor(one.Descriptor, ".sig"), []byte("cosign"))
	r.Index("app", tagFor(index, ""), index) // It lists no referrer, so it is an image of its own.
	other := r.Image("app", "other", []byte("other"))
	r.Image("app", tagFor(other.Descriptor, ".sig"), []byte("of the other"))
	for i := range 10 {
		r.Image(fmt.Sprint("team/", i), "v1", []byte("base"), []byte{})
	}

	report, written := carry(t, source, "**:v*")
	if report.Tags != 2+10 || report.Manifests != 7+10 || len(report.Findings) > 0 {
		t.Errorf("%+v", report)
	}
	if got := must(written.Referrers(t.Context(), "app", sbom.Digest.String())); len(got) != 1 || got[0] != signature.Digest.String() {
		t.Errorf("the SBOM has the referrers %v", got)
	}
	// The index that is named after a digest is read with what it lists, to tell whether it is attached.
	if base, manifests := r.Count("GET .*"+one.Layers[0].Digest.String()), r.Count("GET .*/manifests/"); base != 1 || manifests != report.Manifests+2 {
		t.Errorf("the shared layer was read %d times, and %d manifests %d times", base, report.Manifests, manifests)
	}
}

func TestSourceMisbehaves(t *testing.T) {
	wrong := "sha256:" + strings.Repeat("0", 64)
	for name, test := range map[string]struct {
		request string
		fault   registrytest.Fault
		want    transfer.Kind
	}{
		"limits":                {"LAYER", registrytest.Times(3, registrytest.Status(http.StatusTooManyRequests)), ""},
		"stalls":                {"LAYER", registrytest.Times(1, registrytest.Stall(1000, nil)), ""},
		"cuts every connection": {"LAYER", registrytest.Cut(40_000), ""},
		"cuts too often":        {"LAYER", registrytest.Times(8, registrytest.Cut(100)), ""},
		"cuts a manifest":       {"IMAGE", registrytest.Times(1, registrytest.Cut(10)), ""},
		"names no digest":       {"manifests/v1", registrytest.Header("Docker-Content-Digest", ""), ""},
		"names no type":         {"manifests/", registrytest.Header("Content-Type", "text/plain"), ""},
		"has no referrers":      {"referrers/", registrytest.Status(http.StatusNotFound), ""},
		"never sends a byte":    {"LAYER", registrytest.Cut(0), transfer.Failed},
		"refuses":               {"LAYER", registrytest.Status(http.StatusForbidden), transfer.Failed},
		"lacks a layer":         {"LAYER", registrytest.Status(http.StatusNotFound), transfer.Missing},
		"lies about a digest":   {"manifests/v1", registrytest.Header("Docker-Content-Digest", wrong), transfer.Missing},
		"has a wrong layer":     {"LAYER", registrytest.Corrupt(), transfer.Damaged},
		"has a short layer":     {"LAYER", registrytest.Resize(10), transfer.Damaged},
		"has a long layer":      {"LAYER", registrytest.Resize(200_000), transfer.Damaged},
		"has a wrong manifest":  {"IMAGE", registrytest.Corrupt(), transfer.Damaged},
		"has a huge manifest":   {"IMAGE", registrytest.Resize(5 << 20), transfer.Damaged},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, source := start(t)
			image := r.Image("app", "v1", registrytest.Layer("file", 100_000))
			r.Image("app", "v2", []byte("sound"))
			r.Inject(t, strings.NewReplacer("LAYER", image.Layers[0].Digest.String(), "IMAGE", "manifests/"+image.Digest.String()).Replace(test.request), test.fault)
			report, written := carry(t, source)
			tags := strings.Join(must(written.Tags(t.Context(), "app")), " ")
			if test.want == "" && (tags != "v1 v2" || len(report.Findings) > 0) ||
				test.want != "" && (tags != "v2" || len(report.Findings) != 1 || report.Findings[0].Kind != test.want || report.Bytes > 1000) {
				t.Errorf("tags %s, %#v", tags, report)
			}
		})
	}
}

func TestTagMovesInTheMiddle(t *testing.T) {
	r, source := start(t)
	old, next := r.Image("app", "v1", []byte("old")), r.Image("app", "", []byte("new"))
	r.On("GET .*/manifests/", registrytest.Before(func() { r.Tag("app", "v1", next.Digest) }))
	if _, written := carry(t, source); must(written.Resolve(t.Context(), "app", "v1")).Digest != old.Digest.String() {
		t.Error("the tag is not what it was at the beginning")
	}
}

func TestTagWaitsForSignature(t *testing.T) {
	for status, tags := range map[int]int{http.StatusOK: 2, http.StatusServiceUnavailable: 0, http.StatusNotFound: 1} {
		r, source := start(t)
		signature := r.Image("app", tagFor(r.Image("app", "v1").Descriptor, ".sig"), []byte("signed"))
		if status != http.StatusOK {
			r.On(signature.Layers[0].Digest.String(), registrytest.Status(status))
		}
		if report, _ := carry(t, source, "app:v1"); report.Tags != tags || report.Faults != 2-tags || r.Count("tags/list") > 0 {
			t.Errorf("with status %d: %+v", status, report)
		}
	}
}

// unlisting is a target without the API for referrers, whose list of them was never written.
type unlisting struct {
	*live.Registry
	pushed []string
}

func (u *unlisting) PutManifest(_ context.Context, _ string, manifest transfer.Manifest, _ transfer.Tagging) error {
	u.pushed = append(u.pushed, manifest.Digest)
	return nil
}

func TestUnlistedReferrerIsPushedAgain(t *testing.T) {
	from, source := start(t)
	to, end := start(t)
	to.Inject(t, "referrers/", registrytest.Status(http.StatusNotFound))
	var image, signature registrytest.Image
	for _, r := range []*registrytest.Registry{from, to} {
		image = r.Image("app", "v1")
		signature = r.Referrer("app", image.Descriptor, "application/signature", []byte("signed"))
	}
	target := &unlisting{Registry: end}
	for range 2 {
		report := must(transfer.Copy(t.Context(), source, target, []transfer.Selection{{From: "app", To: "app"}}, quick))
		if len(target.pushed) != 1 || target.pushed[0] != signature.Digest.String() || report.Faults > 0 {
			t.Fatalf("pushed %v: %+v", target.pushed, report)
		}
		to.Index("app", tagFor(image.Descriptor, ""), signature.Descriptor)
	}
}

// A stream can't be cut back.
func TestWrongBytesEndAStream(t *testing.T) {
	r, source := start(t)
	r.On(r.Image("app", "v1", []byte("a long layer")).Layers[0].Digest.String(), registrytest.Corrupt())
	var stream bytes.Buffer
	_, err := transfer.Copy(t.Context(), source, layout.NewTar(&stream), []transfer.Selection{{From: "app", To: "app"}}, quick)
	if !errors.Is(err, transfer.ErrBroken) || strings.Contains(stream.String(), "a long") {
		t.Errorf("%v after %q", err, &stream)
	}
}

func TestSourceIsGone(t *testing.T) {
	r, source := start(t)
	for i := range 100 {
		r.Image("app", fmt.Sprint(i))
	}
	r.On("manifests", registrytest.Status(http.StatusServiceUnavailable))
	report, err := transfer.Copy(t.Context(), source, layout.NewTar(io.Discard), []transfer.Selection{{From: "app", To: "app"}}, quick)
	if !errors.Is(err, transfer.ErrUnavailable) || report.RepositoriesDone != 0 || r.Count("manifests") > 200 {
		t.Errorf("%v after %d requests: %+v", err, r.Count("manifests"), report.Counts)
	}
}

func TestFolderContinues(t *testing.T) {
	r, source := start(t)
	for i := range 10 {
		r.Image("app", fmt.Sprint(i), []byte{byte(i)})
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var asked atomic.Int32
	r.On("/blobs/", registrytest.Before(func() {
		if asked.Add(1) == 15 {
			cancel()
		}
	}))
	dir, all := t.TempDir(), []transfer.Selection{{From: "app", To: "app"}}
	first, err := transfer.Copy(ctx, source, must(layout.NewFolder(dir)), all, quick)
	if _, unfinished := layout.Open(dir); !errors.Is(err, context.Canceled) || unfinished == nil || first.Blobs == 0 || first.Faults > 0 {
		t.Fatalf("%v, %v, %+v", err, unfinished, first)
	}
	target := must(layout.NewFolder(dir))
	if second := must(transfer.Copy(t.Context(), source, target, all, quick)); target.Finish() != nil || first.Blobs+second.Blobs != 20 {
		t.Fatalf("%+v after %+v", second, first)
	}
	if report, _ := carry(t, must(layout.Open(dir))); report.Tags != 10 {
		t.Errorf("%+v", report)
	}
	if _, err := layout.NewFolder(dir); err == nil {
		t.Error("a finished layout is written over")
	}
}
