package web

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/gates"
)

// imageView is the page of an image, or of any other artifact.
type imageView struct {
	Repository, Reference string
	Image                 contents.Image
	Referrers             api.List[contents.Referrer]
	Running               runningView
	// Package is what is looked for among the packages of an SBOM.
	Package string
	// Others are tags that the image may be compared with.
	Others    []contents.Tag
	MayDelete bool
	// Verdict is nil where no gate or ban applies.
	Verdict *gates.GateVerdict
	Trace   gates.ImageTrace
	// platform is the digest of the one whose layers were asked for.
	platform string
	endpoint endpoint
}

// Tag is the one by which the page was asked for; empty for a digest.
func (v imageView) Tag() string {
	if v.Reference == v.Image.Digest {
		return ""
	}
	return v.Reference
}

// Noun is what sentences call it.
func (v imageView) Noun() string {
	switch v.Image.Kind {
	case "sbom":
		return "SBOM"
	case "files":
		return "artifact"
	}
	return strings.ReplaceAll(v.Image.Kind, "-", " ")
}

// Commands are the lines by which programs get it. A single file without a title, as most signatures are, is fetched by itself.
func (v imageView) Commands() []command {
	i := v.Image
	if i.Artifact != nil && len(i.Artifact.Files) == 1 && !i.Titled && i.Kind != "chart" {
		return v.endpoint.fetchCommand(v.Repository, i.Artifact.Files[0])
	}
	return v.endpoint.pullCommands(v.Repository, contents.Tag{Name: v.Tag(), Digest: i.Digest, Kind: i.Kind, Titled: i.Titled})
}

// Insecure says that docker refuses the registry unless it is told otherwise.
func (v imageView) Insecure() bool { return v.Image.Kind == "image" && v.endpoint.isInsecure() }

// IsIndex says whether it lists other manifests.
func (v imageView) IsIndex() bool {
	return len(v.Image.Platforms) != 1 || v.Image.Platforms[0].Digest != v.Image.Digest
}

// Runnable are the platforms without what only says something about them.
func (v imageView) Runnable() []contents.Platform {
	return v.Image.MainPlatforms()
}

// Chosen is the platform whose layers and config are shown; nil if the repository has none.
func (v imageView) Chosen() *contents.Platform {
	here := slices.DeleteFunc(v.Runnable(), func(p contents.Platform) bool { return p.Missing })
	if len(here) == 0 {
		return nil
	}
	return &here[max(0, slices.IndexFunc(here, func(p contents.Platform) bool { return p.Digest == v.platform }))]
}

// attached is a signature, an SBOM or something else that belongs to the image.
type attached struct {
	contents.Referrer
	// Platform is the one that it is about, if it comes inside the index as BuildKit puts it.
	Platform string
}

// Tile is the name of its icon.
func (a attached) Tile() string { return strings.Replace(a.Kind, "other", "files", 1) }

// Attached returns what refers to the image, signatures first, and the attestations inside it.
func (v imageView) Attached() (all []attached) {
	for _, referrer := range v.Referrers.Items {
		all = append(all, attached{Referrer: referrer})
	}
	order := []string{"signature", "sbom", "attestation", "chart", "lazy-index", "other"}
	slices.SortStableFunc(all, func(a, b attached) int { return slices.Index(order, a.Kind) - slices.Index(order, b.Kind) })
	names := map[string]string{}
	for _, p := range v.Image.Platforms {
		names[p.Digest] = p.Name
	}
	for _, p := range v.Image.Platforms {
		if p.Attests != "" && !p.Missing {
			all = append(all, attached{contents.Referrer{Kind: "attestation", Digest: p.Digest, MediaType: p.MediaType, Bytes: p.Bytes, Statements: p.Statements}, names[p.Attests]})
		}
		if p.Kind == "lazy-index" && v.Image.Kind == "image" && !p.Missing {
			all = append(all, attached{contents.Referrer{Kind: p.Kind, Digest: p.Digest, ArtifactType: p.ConfigType, Bytes: p.Bytes}, p.Name})
		}
	}
	return all
}

// said is a statement as the image's page shows it.
type said struct {
	contents.Statement
	// Others are the digests that it is about and that are not the image's.
	Others []string
}

// Topic is what it tells, in a few words.
func (s said) Topic() string {
	switch {
	case s.Format != "":
		return s.Format
	case s.Kind == "signature" && s.Signer != "":
		return "Made with a certificate"
	case s.Kind == "signature" && len(s.Subjects) > 0:
		return "Made with a key"
	case strings.HasPrefix(s.PredicateType, "https://slsa.dev/provenance/"):
		return "SLSA provenance"
	case strings.HasPrefix(s.PredicateType, "https://openvex.dev/ns"):
		return "OpenVEX"
	case strings.HasPrefix(s.PredicateType, "https://cosign.sigstore.dev/attestation/vuln/"):
		return "Vulnerability scan"
	case s.Chart != nil:
		return s.Chart.Name + " " + s.Chart.Version
	}
	return cmp.Or(s.PredicateType, "Of an unknown form")
}

// Says compares what statements are about with the image.
func (v imageView) Says(statements []contents.Statement) (all []said) {
	for _, statement := range statements {
		s := said{Statement: statement}
		for _, digest := range statement.Subjects {
			if digest != v.Image.Digest && digest != v.Image.AttachedTo && !slices.ContainsFunc(v.Image.Platforms, func(p contents.Platform) bool { return p.Digest == digest }) {
				s.Others = append(s.Others, digest)
			}
		}
		all = append(all, s)
	}
	return all
}

// Description is what it says about itself in a line or two.
func (v imageView) Description() string {
	if a := v.Image.Artifact; a != nil && a.Chart != nil && a.Chart.Description != "" {
		return a.Chart.Description
	}
	return v.labelled("image.description")
}

// Readme is what it says about itself at length, in Markdown.
func (v imageView) Readme() string {
	if a := v.Image.Artifact; a != nil && a.Readme != "" {
		return a.Readme
	}
	return v.labelled("readme")
}

// labelled returns the first annotation or label whose name ends in a text.
func (v imageView) labelled(wanted string) string {
	said := []map[string]string{v.Image.Annotations}
	for _, platform := range v.Image.Platforms {
		if said = append(said, platform.Annotations); platform.Config != nil {
			said = append(said, platform.Config.Labels)
		}
	}
	for _, texts := range said {
		for _, name := range slices.Sorted(maps.Keys(texts)) {
			if strings.HasSuffix(strings.ToLower(name), wanted) && texts[name] != "" {
				return texts[name]
			}
		}
	}
	return ""
}
