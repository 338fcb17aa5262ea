package linux

// Unbounded stands for the size and the free bytes of a file system that reports no size, as ramfs does.
const Unbounded = 1 << 50

// Usage is what a file system reports of its space.
type Usage struct {
	// FreeBytes are those that an unprivileged process may still write.
	FreeBytes, Bytes uint64
	// Inodes is 0 if the file system creates them on demand.
	FreeInodes, Inodes uint64
}

// Space returns the free bytes of a path's file system, and its size.
func Space(path string) (free, total uint64, err error) {
	usage, err := Measure(path)
	return usage.FreeBytes, usage.Bytes, err
}
