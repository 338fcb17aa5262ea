package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/jepsen/registry"
)

const (
	fillerPath = "/v2/filler/"
	// fillerBytes is the size of the one layer of an image that fills the disks.
	fillerBytes = 8 << 20
)

// Fullness returns how many percent of the data nodes' disks are taken by files of shards.
func (c *Cluster) Fullness() (percent float64, err error) {
	var taken, total int64
	for _, n := range c.DataNodes() {
		files, err := n.ShardFiles()
		if err != nil {
			return 0, err
		}
		for _, file := range files {
			if info, err := os.Stat(file); err == nil { // Otherwise it was swept meanwhile.
				taken += info.Size()
			}
		}
		total += int64(len(n.Folders)) * c.cfg.DiskBytes
	}
	return 100 * float64(taken) / float64(total), nil
}

// FillWithImages pushes tagged images through all data nodes until the Fullness is reached.
func (c *Cluster) FillWithImages(ctx context.Context, percent float64) error {
	for round := 0; ; round++ {
		if reached, err := c.Fullness(); err != nil || reached >= percent {
			return err
		}
		var pushes errgroup.Group
		for _, n := range c.DataNodes() {
			pushes.Go(func() error { return c.pushFiller(ctx, n, fmt.Sprintf("%s-%d", n.Name, round)) })
		}
		if err := pushes.Wait(); err != nil {
			return err
		}
	}
}

func (c *Cluster) pushFiller(ctx context.Context, n *Node, tag string) error {
	config := []byte("{}")
	layer := make([]byte, fillerBytes)
	rand.Read(layer)
	blobs := []registry.Descriptor{registry.Describe(registry.ConfigType, config), registry.Describe(registry.LayerType, layer)}
	for _, step := range []struct {
		method, path, mediaType string
		body                    []byte
	}{
		{http.MethodPost, "blobs/uploads/?digest=" + blobs[0].Digest, "application/octet-stream", config},
		{http.MethodPost, "blobs/uploads/?digest=" + blobs[1].Digest, "application/octet-stream", layer},
		{http.MethodPut, "manifests/" + tag, registry.ManifestType, registry.Manifest(blobs[0], blobs[1:], tag)},
	} {
		reply, err := c.client.Do(ctx, step.method, n.URL()+fillerPath+step.path, step.body, "Content-Type", step.mediaType)
		if err != nil {
			return fmt.Errorf("push the image %s to fill the disks: %w", tag, err)
		}
		if reply.Status != http.StatusCreated {
			return fmt.Errorf("push the image %s to fill the disks: %s answers %d: %s", tag, n.Name, reply.Status, reply.Body)
		}
	}
	return nil
}
