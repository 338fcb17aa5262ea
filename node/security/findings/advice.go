package findings

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/advisories"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// advise adds to a report which findings come from the base image, and which updates end findings. No gate relies on either.
func (f *Finder) advise(ctx context.Context, report *vulnerabilities.Report) error {
	if len(report.Findings) == 0 {
		return nil
	}
	records, _, err := f.Store.ImageRecords(ctx, report.Repository, report.Digest)
	if err != nil {
		return err
	}
	var manifest v1.Manifest
	if json.Unmarshal(records.Manifest.GetContent(), &manifest) == nil { // The state lacks the bytes of huge manifests.
		markBase(report, manifest, records.Config)
	}
	report.Updates = advisories.Updates(report.Findings)
	return nil
}

func markBase(report *vulnerabilities.Report, manifest v1.Manifest, config []byte) {
	if len(manifest.Layers) < 2 {
		return
	}
	shown := baseLayers(config, len(manifest.Layers))
	name := fmt.Sprintf("%.255s", manifest.Annotations[v1.AnnotationBaseImageName])
	report.Base = &vulnerabilities.Base{Name: name, Layers: max(shown, 1), Assumed: shown == 0}
	var inBase []vulnerabilities.Finding
	for i, finding := range report.Findings {
		brought := func(layer v1.Descriptor) bool { return layer.Digest.String() == finding.Layer }
		if slices.ContainsFunc(manifest.Layers[:report.Base.Layers], brought) {
			report.Findings[i].InBase = true
			inBase = append(inBase, finding)
		}
	}
	report.Base.Counts = vulnerabilities.CountOf(inBase)
}

// closingStep matches the instructions with which Dockerfiles end, as BuildKit, Buildah and Docker's old builder record them.
var closingStep = regexp.MustCompile(`(^|#\(nop\) +)(CMD|ENTRYPOINT) `)

// baseLayers counts the layers before the last closing step that further layers follow. It returns 0 if the history has no such
// step, or does not fit the number of layers.
func baseLayers(config []byte, layers int) (base int) {
	var parsed struct{ History []v1.History }
	if json.Unmarshal(config, &parsed) != nil {
		return 0
	}
	made := 0
	for _, step := range parsed.History {
		if !step.EmptyLayer {
			made++
		}
		if made < layers && closingStep.MatchString(step.CreatedBy) {
			base = made
		}
	}
	if made != layers {
		return 0
	}
	return base
}
