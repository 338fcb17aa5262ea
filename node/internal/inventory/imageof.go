package inventory

import "github.com/atollregistry/atoll/metadata"

// ImageOf returns the image of a manifest that the caller has read itself.
func (i *Inventory) ImageOf(layered metadata.LayeredImage) Image {
	return imageOf(i.newJudge(), layered, nil)
}
