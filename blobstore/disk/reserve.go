package disk

// Beside a small state, the default reserve is 1/reserveShare of a file system, and at most maxBaseReserveBytes.
const (
	reserveShare        = 20
	maxBaseReserveBytes = 4 << 30
)

// Reserve returns the bytes of a file system that only Raft's log and the state may use. Unless the operator has configured them,
// they are enough for a second copy of the state. stateBytes is 0 for a file system without the state.
func Reserve(totalBytes, configuredBytes, stateBytes uint64) uint64 {
	if configuredBytes > 0 {
		return configuredBytes
	}
	base := min(totalBytes/reserveShare, maxBaseReserveBytes)
	return max(base, stateBytes+base/2)
}
