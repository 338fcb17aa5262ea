package gates

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

const (
	// reportTime is about how long one page of the report takes at most.
	reportTime = 2 * time.Second
	// glance is how long a page waits for a verdict.
	glance = time.Second
	// maxLeftRunning bounds the verdicts that go on after one check.
	maxLeftRunning = 8
)

// Obstacle implements gates.Keeper.
func (k *Keeper) Obstacle(g *policy.Gate) string {
	known := func(name string) bool { return k.Store.LocalSigner(name) != nil }
	switch signers := g.GetSignedBy(); {
	case len(signers) > 0 && !slices.ContainsFunc(signers, known):
		return fmt.Sprintf("there is no signer %s: an operator can add one with 'atoll security signer add'", strings.Join(signers, " or "))
	case len(g.GetAttestations()) > 0 && len(k.Store.LocalSigners()) == 0:
		return "there is no signer: an operator can add one with 'atoll security signer add'"
	case g.GetVulnerabilities() != nil:
		return k.CannotScan()
	}
	return ""
}

// Check implements gates.Keeper.
func (k *Keeper) Check(ctx context.Context, repository string, manifest *proto.Manifest, wait bool) (*gates.GateVerdict, error) {
	answer := &gates.GateVerdict{Repository: repository, Digest: manifest.GetDigest(), State: gates.StateUngated, Gates: []gates.GateOutcome{}}
	t := k.termsInForce()
	all := t.rules.Gates(repository)
	if len(all) > 0 {
		exempt, err := k.isExempt(ctx, repository, manifest)
		if err != nil {
			return nil, err
		}
		if exempt {
			answer.State, all = gates.StateExempt, nil
		}
	}
	s := subject{repository: repository, from: repository, digest: answer.Digest}
	if wait {
		s.fetch = fetchLayers
	}
	judge := k.judge
	if len(all) > 0 {
		judge = k.judgeToShow(wait)
	}
	verdict, err := k.judgeImage(ctx, t, s, judge)
	if err != nil {
		return nil, err
	}
	// A follower may not have applied the admission that it has just proposed.
	if err := k.Store.CatchUpForContent(metadata.WithBarrier(ctx)); err != nil {
		return nil, err
	}
	c, err := k.Store.LocalCase(repository, answer.Digest, func(*gate.Case) bool { return false })
	if err != nil {
		return nil, err
	}
	answer.Fill(c, all, &verdict.Verdict)
	answer.BannedPlatform, answer.Unexamined = verdict.bannedPlatform, verdict.unexamined
	scans := sync.OnceValue(func() []gate.Scan { return k.scansToShow(ctx, t, s, manifest, wait) })
	for i, g := range all {
		if answer.Gates[i].State == gates.StateAdmitted {
			answer.Gates[i].Statements = brief.List(c.ExplainStatements(g, scans), maxNamed, "and %d more: 'atoll image vulnerabilities' lists them")
		}
	}
	return answer, nil
}

// scansToShow returns the scans that are there in the time of a verdict, or at a glance.
func (k *Keeper) scansToShow(ctx context.Context, t terms, s subject, manifest *proto.Manifest, wait bool) []gate.Scan {
	patience := glance
	if wait {
		patience = verdictTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	s.fetch = fetchNothing
	scans, _ := k.gatherScans(ctx, t, s, manifest) // The answer says so if a statement can't be read.
	return scans
}

// judgeToShow returns a judge by the terms in force, whose calls together wait as long as a pull does, or only for a glance.
func (k *Keeper) judgeToShow(wait bool) judgeFunc {
	ask, patience := k.joinVerdict, glance
	if wait {
		ask, patience = k.awaitVerdict, verdictTimeout
	}
	deadline := time.Now().Add(patience)
	leftRunning := 0
	return func(ctx context.Context, t terms, s subject) (*gate.Verdict, error) {
		bounded, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		if leftRunning < maxLeftRunning {
			switch verdict, err := ask(bounded, s); {
			case ctx.Err() != nil:
				return nil, ctx.Err()
			case verdict != nil:
				return verdict, nil
			case err != nil && bounded.Err() == nil:
				return nil, err
			}
		}
		verdict, err := k.verdictOnRecord(t, s, t.gatesOf(s), "it is being checked: look again in a minute")
		if err == nil && verdict.Waiting() {
			leftRunning++
		}
		return verdict, err
	}
}

// image is a manifest with what the report and a survey say of it.
type image struct {
	metadata.ImageFacts
	repository string
	tags       []string
	// isPart says that an index lists it and no tag names it, so that the index stands for it.
	isPart bool
}

func (i image) subject() subject {
	return subject{repository: i.repository, from: i.repository, digest: i.Digest}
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
		if len(facts.Children) > maxParts { // They are too many to be judged with it.
			continue
		}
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
	t, began := k.termsInForce(), time.Now()
	afterName, afterDigest, _ := strings.Cut(after, "@")
	for _, name := range repositories {
		if name < afterName || len(t.rules.Gates(name)) == 0 {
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
			if err := k.addToReport(ctx, report, t, image); err != nil && !isGone(err) {
				return nil, err
			}
			report.Next = name + "@" + image.Digest
		}
	}
	report.Next = ""
	return report, nil
}

func (k *Keeper) addToReport(ctx context.Context, report *gates.GateReport, t terms, image image) error {
	all := t.rules.Gates(image.repository)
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
		if exempt, err := k.isExempt(ctx, image.repository, manifest); err != nil || exempt {
			return err
		}
	}
	verdict, err := k.judgeImage(ctx, t, image.subject(), k.judge)
	if err != nil {
		return err
	}
	if verdict.Ban == nil && len(verdict.Objections) == 0 {
		report.Passed++
		return nil
	}
	refused := gates.Refused(&verdict.Verdict, image.tags, image.Pulled.Last)
	if verdict.bannedPlatform != "" {
		refused.Reasons[0] = onPlatform(verdict.bannedPlatform, refused.Reasons[0])
	}
	report.Images = append(report.Images, refused)
	return nil
}
