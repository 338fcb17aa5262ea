package refill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/flow"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/proto"
)

// maxExamined bounds the losses that the status looks at, and maxNamed the images that it names.
const (
	maxExamined = 50
	maxNamed    = 5
)

func wasNotStored(source *proto.TriedSource) bool {
	return strings.Contains(source.GetFailure(), metadata.NotStored)
}

// describeObstacle names the first source that may well have a blob, but stands still or can't be stored from; empty if there is none.
func describeObstacle(loss *proto.Loss) string {
	for _, line := range metadata.DescribeTried(loss.GetTried()) {
		if strings.Contains(line, metadata.NotStored) || strings.Contains(line, flow.ErrStandstill.Error()) {
			return "the refill waits at " + line
		}
	}
	return ""
}

// Problems names the broken images, from this node's state.
func (r *Refiller) Problems(context.Context) (problems, notes []string, err error) {
	torn, tornErr := r.Store.LocalTornImages(maxNamed)
	problems, err = r.lostLayers()
	for _, image := range torn[:min(len(torn), maxNamed)] {
		problems = append(problems, fmt.Sprintf("%s is broken, since a part of it was deleted: run 'atoll image restore %s@%s', push it again, or delete it",
			brief.Join(image.Names(), maxNamed, ", "), image.Repository, image.Part))
	}
	return problems, nil, errors.Join(tornErr, err)
}

func (r *Refiller) lostLayers() ([]string, error) {
	readable, err := operator.StillRead(r.Store, r.Peers)
	if err != nil {
		return nil, err
	}
	losses, err := r.Store.LocalLosses("", maxExamined+len(readable))
	var names, tried []string
	var obstacle string
	for i := 0; i < len(losses) && err == nil; i++ {
		if readable[losses[i].GetDigest()] || !r.Store.IsLost(losses[i].GetDigest()) {
			continue
		}
		var more []string
		more, err = r.Store.ImageNamesWith(losses[i].GetDigest())
		names = append(names, more...)
		obstacle = cmp.Or(obstacle, describeObstacle(losses[i]))
		for _, source := range losses[i].GetTried() {
			if !slices.Contains(tried, source.GetSource()) {
				tried = append(tried, source.GetSource())
			}
		}
	}
	if len(names) == 0 {
		return nil, err
	}
	slices.Sort(names)
	search := "the leader looks for other copies"
	if len(tried) > 0 {
		search = "the leader has tried " + strings.Join(tried, ", ")
	}
	problem := fmt.Sprintf("images can't be pulled, since they lack a layer: %s; %s: 'atoll cluster refill' lists all and says why, "+
		"and 'atoll cluster refill --from' takes shards from an old disk", brief.Join(slices.Compact(names), maxNamed, ", "), cmp.Or(obstacle, search))
	return []string{problem}, err
}
