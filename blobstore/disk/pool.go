package disk

import (
	"path/filepath"
	"strings"

	"github.com/prometheus/procfs"
)

const zfsPool = "zfs "

// sharedPool names the pool of ZFS or the btrfs that has a folder. Their datasets and subvolumes look like file systems of their own, but
// share their free space. It returns an empty string for other file systems, and if it can't tell.
func sharedPool(dir string) string {
	path, err := filepath.Abs(dir)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return ""
	}
	mounts, _ := procfs.GetMounts() // Without them, each device counts.
	return poolAmong(mounts, path)
}

func poolAmong(mounts []*procfs.MountInfo, path string) string {
	path = strings.ReplaceAll(path, " ", `\040`) + "/"
	nearest := &procfs.MountInfo{}
	for _, mount := range mounts { // A later mount hides an earlier one at the same place.
		if strings.HasPrefix(path, strings.TrimSuffix(mount.MountPoint, "/")+"/") && len(mount.MountPoint) >= len(nearest.MountPoint) {
			nearest = mount
		}
	}
	switch nearest.FSType {
	case "zfs":
		pool, _, _ := strings.Cut(nearest.Source, "/")
		return zfsPool + pool
	case "btrfs":
		return "btrfs " + nearest.MajorMinorVer
	}
	return ""
}
