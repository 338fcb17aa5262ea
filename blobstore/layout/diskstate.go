package layout

import "slices"

// DiskState says whether a disk takes new shards, and why not. Each state but DiskSound is also the error of those who are refused.
// The values are part of the API.
type DiskState string

// The states of a disk.
const (
	DiskSound DiskState = "sound"
	// DiskOutOfBytes is the only state that deleting images mends.
	DiskOutOfBytes  DiskState = "out of bytes"
	DiskOutOfInodes DiskState = "out of inodes"
	// DiskExhausted refuses writes for lack of space while its file system reports room, as a thin volume or a quota does.
	DiskExhausted    DiskState = "exhausted"
	DiskReadOnly     DiskState = "read-only"
	DiskNotPermitted DiskState = "not permitted"
	DiskFailed       DiskState = "failed"
	DiskHanging      DiskState = "hanging"
	// DiskClosed is DiskNotPermitted for reads too.
	DiskClosed DiskState = "closed"
	// DiskWithoutSize is on a file system that reports no size, at a node without a capacity.
	DiskWithoutSize DiskState = "without a size"
)

// Error describes the state, as the end of a sentence about a disk.
func (s DiskState) Error() string {
	switch s {
	case DiskExhausted:
		return "refuses writes for lack of space, although its file system reports room"
	case DiskNotPermitted:
		return "can't be written by the node's user"
	case DiskClosed:
		return "can't be read by the node's user"
	case DiskFailed:
		return "has failed"
	case DiskHanging:
		return "does not answer"
	}
	return "is " + string(s)
}

// IsObstacle reports whether a disk in this state takes no shards, however many images are deleted.
func (s DiskState) IsObstacle() bool { return s != "" && s != DiskSound && s != DiskOutOfBytes }

// CanBeRead reports whether a disk in this state is known to return its shards.
func (s DiskState) CanBeRead() bool { return s != DiskFailed && s != DiskHanging && s != DiskClosed }

// ObstacleOf returns what keeps a node with these disks from taking shards. It is empty if a disk takes them, or lacks only bytes.
func ObstacleOf(disks []DiskState) DiskState {
	if len(disks) == 0 || slices.ContainsFunc(disks, func(s DiskState) bool { return !s.IsObstacle() }) {
		return ""
	}
	return disks[0]
}
