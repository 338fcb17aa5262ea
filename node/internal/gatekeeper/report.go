package gatekeeper

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/brief"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// reportTime is about how long one page of the report takes at most, and surveyTime how long the images in use are judged
	// before a change. What is left then counts as stopped.
	reportTime = 2 * time.Second
	surveyTime = 15 * time.Second
	// glance is how long a page waits for a verdict.
	glance = time.Second
	// inUse is how long after its last pull an image counts as in use.
	inUse = 30 * 24 * time.Hour
	// maxStopsNamed bounds the images that a change lists.
	maxStopsNamed = 50
)

// Obstacle implements gates.Keeper.
func (k *Keeper) Obstacle(g *policy.Gate) string {
	known := func(name string) bool { return k.Store.LocalSigner(name) != nil }
	switch signers := g.GetSignedBy(); {
	case len(signers) > 0 && !slices.ContainsFunc(signers, known):
		return fmt.Sprintf("there is no signer %s: an operator can add one with 'atoll signer add'", strings.Join(signers, " or "))
	case len(g.GetAttestations()) > 0 && len(k.Store.LocalSigners()) == 0:
		return "there is no signer: an operator can add one with 'atoll signer add'"
	case g.GetVulnerabilities() != nil:
		return k.CannotScan()
	}
	return ""
}

// Check implements gates.Keeper.
func (k *Keeper) Check(ctx context.Context, repository string, manifest *proto.Manifest, wait bool) (*gates.GateVerdict, error) {
	answer := &gates.GateVerdict{Repository: repository, Digest: manifest.GetDigest(), State: gates.StateUngated, Gates: []gates.GateOutcome{}}
	rules := k.Store.LocalPolicy()
	all := rules.Gates(repository)
	if len(all) > 0 {
		exempt, err := k.IsEvidence(ctx, repository, manifest)
		if err != nil {
			return nil, err
		}
		if exempt {
			answer.State, all = gates.StateExempt, nil
		}
	}
	verdict := &gate.Verdict{Ban: k.Store.LocalRulings().Ban(repository, answer.Digest, time.Now())}
	if len(all) > 0 {
		var err error
		if verdict, err = k.verdictToShow(ctx, subject{repository: repository, from: repository, digest: answer.Digest}, wait); err != nil {
			return nil, err
		}
	}
	// A follower may not have applied the admission that it has just proposed.
	if err := k.Store.CatchUpForContent(metadata.WithBarrier(ctx)); err != nil {
		return nil, err
	}
	c, err := k.Store.LocalCase(repository, answer.Digest, func(*gate.Case) bool { return false })
	if err != nil {
		return nil, err
	}
	answer.Fill(c, all, verdict)
	return answer, nil
}

// verdictToShow returns nil if there is no verdict yet.
func (k *Keeper) verdictToShow(ctx context.Context, s subject, wait bool) (*gate.Verdict, error) {
	if wait {
		s.fetch = fetchLayers
		return k.awaitVerdict(ctx, s)
	}
	bounded, cancel := context.WithTimeout(ctx, glance)
	defer cancel()
	verdict, err := k.joinVerdict(bounded, s)
	return verdict, cmp.Or(err, ctx.Err())
}

// image is a manifest with what the report and a survey say of it.
type image struct {
	metadata.ImageFacts
	repository string
	tags       []string
	// isPart says that an index lists it and no tag names it, so that the index stands for it.
	isPart bool
}

// images returns the manifests of a repository by digest.
func (k *Keeper) images(ctx context.Context, repository string) (images []image, _ error) {
	inventory, err := k.Store.Inventory(ctx, repository)
	if err != nil {
		return nil, err
	}
	tags, listed := map[string][]string{}, map[string]bool{}
	for _, tag := range inventory.Tags {
		tags[tag.Digest] = append(tags[tag.Digest], tag.Name)
	}
	for _, facts := range inventory.Images {
		for _, part := range facts.Children {
			listed[part] = true
		}
	}
	for _, facts := range inventory.Images {
		images = append(images, image{facts, repository, tags[facts.Digest], listed[facts.Digest] && len(tags[facts.Digest]) == 0})
	}
	return images, nil
}

// Report implements gates.Keeper.
func (k *Keeper) Report(ctx context.Context, repositories []string, after string, limit int) (*gates.GateReport, error) {
	report := &gates.GateReport{Images: []gates.RefusedImage{}, Exemptions: []gates.Exemption{}}
	rules, began := k.Store.LocalPolicy(), time.Now()
	afterName, afterDigest, _ := strings.Cut(after, "@")
	for _, name := range repositories {
		if name < afterName || len(rules.Gates(name)) == 0 {
			continue
		}
		ctx := metadata.WithBarrier(ctx)
		images, err := k.images(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, image := range images {
			if name == afterName && image.Digest <= afterDigest {
				continue
			}
			if report.Next != "" && (len(report.Images) == limit || time.Since(began) > reportTime) {
				return report, nil
			}
			if err := k.addToReport(ctx, report, rules, image); err != nil && !isGone(err) {
				return nil, err
			}
			report.Next = name + "@" + image.Digest
		}
	}
	report.Next = ""
	return report, nil
}

func (k *Keeper) addToReport(ctx context.Context, report *gates.GateReport, rules *policy.Compiled, image image) error {
	all := rules.Gates(image.repository)
	c, err := k.Store.LocalCase(image.repository, image.Digest, func(c *gate.Case) bool { return image.isPart || allOf(all, c.Admitted) })
	if err != nil {
		return err
	}
	for _, read := range c.Admission.GetExemptReads() {
		report.AddExemption(gates.Exemption{
			Account: read.GetAccount(), Exemption: exemptionName(read.GetByRight()), Manifests: 1,
			Last: time.UnixMilli(read.GetTimeUnixMs()).UTC(), LastImage: image.repository + "@" + image.Digest,
		})
	}
	if image.isPart {
		return nil
	}
	if c.Ban() == nil && !allOf(all, c.Admitted) {
		manifest, err := k.Store.Manifest(ctx, image.repository, image.Digest)
		if err != nil {
			return err
		}
		if exempt, err := k.IsEvidence(ctx, image.repository, manifest); err != nil || exempt {
			return err
		}
	}
	verdict, err := k.judge(ctx, rules, subject{repository: image.repository, from: image.repository, digest: image.Digest})
	if err != nil {
		return err
	}
	if verdict.Ban == nil && len(verdict.Objections) == 0 {
		report.Passed++
		return nil
	}
	report.Images = append(report.Images, gates.Refused(verdict, image.tags, image.Pulled.Last))
	return nil
}

// Stops returns a line for each image in use that is served now, and would not be with another policy or other projects. A nil
// policy stands for the present one. An image that can't be judged in time counts as stopped.
func (k *Keeper) Stops(ctx context.Context, next *proto.Policy, projects ...*proto.Project) (lines []string, _ error) {
	current := k.Store.LocalPolicy()
	rules, all := current, current.Projects()
	if next != nil {
		rules = policy.Compile(next).WithUpstreams(current.Upstreams())
	}
	for _, project := range projects {
		all = all.With(policy.CompileProject(project))
	}
	rules = rules.WithProjects(all)
	if !slices.ContainsFunc(rules.AllGates(), func(g policy.Gate) bool { return g.GetEnforce() }) || k.Store.Level() < metadata.GatesLevel {
		return nil, nil
	}
	names, err := k.Store.RepositoryNames(ctx)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !tightens(current, rules, name) })
	used, err := k.inUse(ctx, names)
	if err != nil {
		return nil, err
	}
	survey, cancel := context.WithTimeout(metadata.WithBarrier(ctx), surveyTime)
	defer cancel()
	for _, image := range used {
		verdict, err := k.judge(survey, rules, subject{repository: image.repository, from: image.repository, digest: image.Digest, enforcedOnly: true, dry: true})
		switch {
		case isGone(err):
		case err != nil:
			lines = append(lines, image.describe("it could not be judged now: let the gate report first, which admits images in the background"))
		case len(verdict.Objections) > 0:
			lines = append(lines, image.describe(verdict.Objections[0].Reason))
		}
	}
	lines = brief.List(lines, maxStopsNamed, "and %d more, which 'atoll gate report' lists while the gate only reports")
	return lines, ctx.Err()
}

// tightens reports whether a repository gets an enforcing gate with requirements that none of its present ones has.
func tightens(current, next *policy.Compiled, repository string) bool {
	present := enforcing(current.Gates(repository))
	return !allOf(enforcing(next.Gates(repository)), func(g *policy.Gate) bool {
		return slices.ContainsFunc(present, func(old *policy.Gate) bool {
			return old.Project == g.Project && slices.Equal(old.GetSignedBy(), g.GetSignedBy()) &&
				slices.Equal(old.GetAttestations(), g.GetAttestations()) && pb.Equal(old.GetVulnerabilities(), g.GetVulnerabilities())
		})
	})
}

// inUse returns the images that were pulled lately and are served, the last pulled first.
func (k *Keeper) inUse(ctx context.Context, repositories []string) (used []image, _ error) {
	if len(repositories) == 0 {
		return nil, nil
	}
	if err := k.FlushPulls(ctx); err != nil {
		return nil, err
	}
	ctx = metadata.WithBarrier(ctx)
	for _, name := range repositories {
		images, err := k.images(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, image := range images {
			if image.isPart || time.Since(image.Pulled.Last) > inUse {
				continue
			}
			if _, served, err := k.Look(name, image.Digest); err != nil {
				return nil, err
			} else if served {
				used = append(used, image)
			}
		}
	}
	slices.SortStableFunc(used, func(a, b image) int { return b.Pulled.Last.Compare(a.Pulled.Last) })
	return used, nil
}

func (i image) describe(reason string) string {
	name := i.repository + "@" + i.Digest
	if len(i.tags) > 0 {
		name = i.repository + ":" + i.tags[0]
	}
	return fmt.Sprintf("%s, last pulled %s: %s", name, i.Pulled.Last.UTC().Format("2006-01-02 15:04 MST"), reason)
}
