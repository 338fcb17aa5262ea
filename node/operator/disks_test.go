package operator

import (
	"strings"
	"testing"

	"github.com/atollregistry/atoll/blobstore/layout"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

func TestDiskWithLastCopiesIsNotToBeReplaced(t *testing.T) {
	for _, state := range []layout.DiskState{layout.DiskReadOnly, layout.DiskFailed, layout.DiskHanging} {
		for blobs, mayReplace := range map[cluster.BlobCounts]bool{
			{Whole: 1}: true, {Degraded: 1}: false, {AgeMS: -1}: false,
		} {
			disk := cluster.DiskStatus{Folder: "/shards", State: state, Fault: "it fails"}
			n := assessedNode{
				ID: "n1", State: cluster.StateActive, CapacityBytes: 1 << 30, Disks: []cluster.DiskStatus{disk},
			}
			s := &assessment{Blobs: blobs, Nodes: []assessedNode{n}}
			s.judgeDisk(n, disk)
			for _, advice := range []string{strings.Join(s.Problems, "\n"), s.diskRemedy()} {
				if !strings.Contains(advice, disk.Folder) || strings.Contains(advice, "replace it") != mayReplace {
					t.Errorf("with the blobs %+v, the advice for a disk that %v is %q", blobs, state, advice)
				}
			}
		}
	}
}

func TestDiskWithoutASizeNeedsACapacity(t *testing.T) {
	s := &assessment{}
	s.judgeDisk(assessedNode{ID: "n1"}, cluster.DiskStatus{Folder: "/shards", State: layout.DiskWithoutSize})
	if advice := strings.Join(s.Problems, "\n"); !strings.Contains(advice, "capacity") || strings.Contains(advice, "replace") {
		t.Errorf("the advice is %q", advice)
	}
}
