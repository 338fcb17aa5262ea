package node

import (
	"testing"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/node/space"
)

func TestRoomFor(t *testing.T) {
	for _, test := range []struct {
		name       string
		protection blobstore.Protection
		zones      string
		freeGiB    []uint64
		wantGiB    uint64
	}{
		{"one node", blobstore.Protection{Data: 1}, "a", []uint64{9}, 9},
		{"equal disks", blobstore.Protection{Data: 2, Parity: 1}, "aaa", []uint64{9, 9, 9}, 18},
		{"a large disk", blobstore.Protection{Data: 2, Parity: 1}, "aaa", []uint64{9, 9, 900}, 18},
		{"a full disk", blobstore.Protection{Data: 2, Parity: 1}, "aaa", []uint64{9, 9, 0}, 0},
		{"more nodes than shards", blobstore.Protection{Data: 2, Parity: 1}, "aaaa", []uint64{9, 9, 9, 9}, 24},
		{"a small zone", blobstore.Protection{Data: 2, Parity: 1, Zones: true}, "aabbc", []uint64{9, 9, 9, 9, 3}, 6},
		{"too few nodes", blobstore.Protection{Parity: 1}, "a", []uint64{9}, 0},
	} {
		var nodes []space.Room
		for i, free := range test.freeGiB {
			nodes = append(nodes, space.Room{Free: free << 30, Zone: test.zones[i : i+1]})
		}
		if got := roomFor(nodes, test.protection); got != test.wantGiB<<30 {
			t.Errorf("%s: %d bytes, want %d GiB", test.name, got, test.wantGiB)
		}
	}
}
