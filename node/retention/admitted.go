package retention

import (
	"slices"
	"time"

	retentionapi "github.com/atollregistry/atoll/gateway/api/retention"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/retention"
)

// markAdmitted marks the images that all enforcing gates have admitted. Exceptions end, so those that pass by one count only if
// there are no others.
func (k *Keeper) markAdmitted(repository string, rules *policy.Compiled, images []retention.Image, now time.Time) error {
	gates := slices.DeleteFunc(rules.Gates(repository), func(g *policy.Gate) bool { return !g.GetEnforce() })
	if len(gates) == 0 {
		return nil
	}
	atAllGates := func(holds func(*policy.Gate) bool) bool {
		return !slices.ContainsFunc(gates, func(g *policy.Gate) bool { return !holds(g) })
	}
	var excepted []*retention.Image
	anyAdmitted := false
	for i := range images {
		image := &images[i]
		c, err := k.store.LocalCase(repository, image.Digest, func(c *gate.Case) bool { return atAllGates(c.Admitted) })
		if err != nil {
			return err
		}
		switch served, err := k.servesPlatforms(repository, image.Children, func(c *gate.Case) bool { return atAllGates(c.Passes) }); {
		case err != nil:
			return err
		case c.Ban() != nil || !served:
		case atAllGates(c.Admitted):
			image.Admitted = time.UnixMilli(min(c.Admission.GetAdmittedUnixMs(), now.UnixMilli()))
			anyAdmitted = true
		case atAllGates(c.Passes):
			excepted = append(excepted, image)
		}
	}
	if !anyAdmitted {
		for _, image := range excepted {
			image.Admitted = image.Pushed
		}
	}
	return nil
}

// servesPlatforms reports whether the parts of an index that are here are served, and some are here. It is true without parts.
func (k *Keeper) servesPlatforms(repository string, parts []string, passes func(*gate.Case) bool) (bool, error) {
	served := len(parts) == 0
	for _, digest := range parts {
		part, err := k.store.LocalLayeredImage(repository, digest)
		if metadata.IsAbsent(err) || err == nil && artifact.KindOf(part.Manifest).IsAuxiliary() {
			continue
		} else if err != nil {
			return false, err
		}
		c, err := k.store.LocalCase(repository, digest, passes)
		if err != nil || c.Ban() != nil || part.IsImage && !passes(c) {
			return false, err
		}
		served = true
	}
	return served, nil
}

// kept returns the image that stays for the gates' sake, or nil.
func (v *verdict) kept() *retentionapi.KeptImage {
	if v.spared == "" {
		return nil
	}
	kept := &retentionapi.KeptImage{Digest: v.spared, Reason: "last_admitted"}
	for _, tag := range v.inventory.Tags {
		if tag.Digest == v.spared {
			kept.Tags = append(kept.Tags, tag.Name)
		}
	}
	return kept
}
