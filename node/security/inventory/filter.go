package inventory

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

const (
	// A Bloom filter with these lets through one in 200 keys that it lacks, until it reaches metadata.MaxListFilterBytes.
	filterBitsPerKey = 12
	filterProbes     = 5
	minFilterBytes   = 8
)

// filterKey has the hashes of a name, or of a name with a version.
type filterKey [filterProbes]uint32

func keyOf(text string) (key filterKey) {
	sum := sha256.Sum256([]byte(text))
	for i := range key {
		key[i] = binary.BigEndian.Uint32(sum[4*i:])
	}
	return key
}

// filterOf returns the filter of a list, which is empty if the list has no packages.
func filterOf(list *proto.PackageList) []byte {
	keys := map[filterKey]bool{}
	for _, file := range list.GetFiles() {
		for _, p := range file.GetPackages() {
			for _, named := range namesOf(p) {
				if named.name == "" {
					continue
				}
				for _, key := range newWish(named.name, named.version).keys() {
					keys[key] = true
				}
			}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	filter := make([]byte, min(max(len(keys)*filterBitsPerKey/8, minFilterBytes), metadata.MaxListFilterBytes))
	for key := range keys {
		for _, hash := range key {
			bit := hash % uint32(8*len(filter))
			filter[bit/8] |= 1 << (bit % 8)
		}
	}
	return filter
}

// mayHave reports whether a filter may have been made with all of some keys.
func mayHave(filter []byte, keys []filterKey) bool {
	if len(filter) == 0 {
		return false
	}
	for _, key := range keys {
		for _, hash := range key {
			if bit := hash % uint32(8*len(filter)); filter[bit/8]&(1<<(bit%8)) == 0 {
				return false
			}
		}
	}
	return true
}
