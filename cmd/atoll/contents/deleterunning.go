package contents

import (
	"cmp"
	"slices"

	"github.com/atollregistry/atoll/cmd/atoll/internal/reporter"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

// askIfRunning names the places that run what is about to be deleted, and fails unless somebody confirms it.
func (d *deleter) askIfRunning(all []reference.Reference) error {
	var taken []running.RunningImage
	for _, ref := range all {
		in := running.ListInput{Repository: ref.Repository, Reference: cmp.Or(ref.Digest, ref.Tag), Earlier: d.forever}
		if d.history {
			in.Show = running.ShowMissing
		}
		images, err := reporter.BeforeDeleting(d.cmd, in)
		if err != nil {
			return err
		}
		onlyTag := ref.Digest == "" && ref.Tag != "" && !d.forever // Its image stays.
		taken = append(taken, slices.DeleteFunc(images, func(image running.RunningImage) bool {
			return image.Repository != ref.Repository || onlyTag && image.Tag != ref.Tag || d.history && image.Missing != running.Deleted
		})...)
	}
	yes, _ := d.cmd.Flags().GetBool("yes")
	return reporter.ConfirmDeleting(d.cmd, taken, yes || d.dryRun)
}
