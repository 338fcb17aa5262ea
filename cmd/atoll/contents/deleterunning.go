package contents

import (
	"cmp"
	"slices"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/reporter"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// manyReferences is from how many on it is quicker to list all that runs than to ask about each.
const manyReferences = 100

// askIfRunning names the places that run what is about to be deleted, and fails unless somebody confirms it.
func (d *deleter) askIfRunning(all []reference.Reference) error {
	var taken []running.RunningImage
	for _, ref := range d.mayRun(all) {
		in := running.ListInput{Repository: ref.Repository, Reference: cmp.Or(ref.Digest, ref.Tag), Earlier: d.forever}
		if d.history {
			in.Show = running.ShowMissing
		}
		images, err := reporter.BeforeDeleting(d.cmd, in)
		if err != nil {
			return err
		}
		onlyTag := d.takesOnlyTag(ref)
		taken = append(taken, slices.DeleteFunc(images, func(image running.RunningImage) bool {
			return image.Repository != ref.Repository || onlyTag && image.Tag != ref.Tag || d.history && image.Missing != running.Deleted
		})...)
	}
	yes, _ := d.cmd.Flags().GetBool("yes")
	return reporter.ConfirmDeleting(d.cmd, taken, yes || d.dryRun)
}

// takesOnlyTag reports whether a deletion leaves the image, so that only those who run the tag lose anything.
func (d *deleter) takesOnlyTag(ref reference.Reference) bool {
	return ref.Digest == "" && ref.Tag != "" && !d.forever
}

// mayRun returns the references that are worth a question each. In doubt, that is all of them.
func (d *deleter) mayRun(all []reference.Reference) []reference.Reference {
	if len(all) < manyReferences {
		return all
	}
	images, err := cli.All(d.cmd.Context(), cli.Data(d.cmd), running.List, running.ListInput{})
	if err != nil {
		return all
	}
	runs := map[reference.Reference]bool{}
	for _, image := range images {
		runs[reference.Reference{Repository: image.Repository}] = true
		runs[reference.Reference{Repository: image.Repository, Tag: image.Tag}] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(ref reference.Reference) bool {
		if d.takesOnlyTag(ref) {
			return !runs[reference.Reference{Repository: ref.Repository, Tag: ref.Tag}]
		}
		return !runs[reference.Reference{Repository: ref.Repository}]
	})
}
