package disk

import (
	"testing"

	"github.com/prometheus/procfs"
)

func TestDatasetsAndSubvolumesShareAPool(t *testing.T) {
	mounts := []*procfs.MountInfo{
		{MountPoint: "/", FSType: "btrfs", MajorMinorVer: "0:30"},
		{MountPoint: "/tank/a", FSType: "zfs", Source: "tank/a"},
		{MountPoint: `/tank/b\040c`, FSType: "zfs", Source: "tank/deep/b"},
		{MountPoint: "/tank/a/disk", FSType: "xfs"},
	}
	for path, want := range map[string]string{
		"/tank/a/shards": "zfs tank", "/tank/b c": "zfs tank", "/tank/a/disk/shards": "", "/tank/ab": "btrfs 0:30",
	} {
		if got := poolAmong(mounts, path); got != want {
			t.Errorf("%s is in the pool %q, want %q", path, got, want)
		}
	}
}
