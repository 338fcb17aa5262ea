package seeded

import (
	"bytes"
	"compress/gzip"
	"reflect"
	"testing"
)

// Configurations that compress better than real ones would flatter a state that compresses them.
func TestImagesAreRealistic(t *testing.T) {
	var packed bytes.Buffer
	packer := must(gzip.NewWriterLevel(&packed, gzip.BestCompression))
	var images, plainBytes int64
	for number := 0; number < 200_000; number += 499 {
		blobs := NewImage(number).Blobs
		config, layer := blobs[0], blobs[1]
		if config.Size < 5000 || config.Size > 10_000 || layer.Size/1000 != 17 {
			t.Errorf("image %d has a configuration of %d bytes and a layer of %d", number, config.Size, layer.Size)
		}
		packer.Reset(&packed)
		must(packer.Write(config.Content))
		check(packer.Close())
		images++
		plainBytes += config.Size
	}
	ratio := float64(plainBytes) / float64(packed.Len())
	t.Logf("a configuration has %d bytes on average, and compresses %.2f to 1", plainBytes/images, ratio)
	if ratio < 2.7 || ratio > 3.1 {
		t.Error("want about 3 to 1")
	}
}

func TestImagesDependOnlyOnTheirNumber(t *testing.T) {
	if first := NewImage(0); first.Signature == nil || !reflect.DeepEqual(first, NewImage(0)) {
		t.Error("the first image is not signed, or differs from one call to the next")
	}
}

func TestImagesHaveNamesOfTheirOwn(t *testing.T) {
	tags, repositories := map[string]bool{}, map[string]bool{}
	for count := 1; count <= 10*activeRepositories; count++ {
		image := NewImage(count - 1)
		tags[image.Repository.Name+":"+image.Tag] = true
		repositories[image.Repository.Name] = true
		if len(tags) != count || len(repositories) != Repositories(count) {
			t.Fatalf("%d images have %d tags in %d repositories, want %d repositories", count, len(tags), len(repositories), Repositories(count))
		}
	}
	for number := range Repositories(200_000) {
		repositories[NewRepository(number).Name] = true
	}
	if len(repositories) != 2000 || !repositories[NewImage(199_999).Repository.Name] {
		t.Errorf("200,000 images have %d repositories, want 2,000 with that of the last image among them", len(repositories))
	}
}
