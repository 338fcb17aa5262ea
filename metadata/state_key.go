package metadata

import (
	"encoding/binary"
	"fmt"
)

const separator = 0

// keyOf joins the parts of a key. With an empty last part it returns the prefix of all keys with the other parts.
func keyOf(parts ...string) []byte {
	size := len(parts) - 1
	for _, part := range parts {
		size += len(part)
	}
	key := make([]byte, 0, size)
	for i, part := range parts {
		if i > 0 {
			key = append(key, separator)
		}
		key = append(key, part...)
	}
	return key
}

// timeKey returns a time followed by an id. Flipping the sign bit sorts times before 1970 correctly, should a clock be
// that wrong.
func timeKey(unixMS int64, id string) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(unixMS)^1<<63), id...)
}

// splitTimeKey undoes timeKey.
func splitTimeKey(key []byte) (unixMS int64, id string, err error) {
	if len(key) < 8 {
		return 0, "", fmt.Errorf("%w: key %x is too short for a time", ErrCorrupt, key)
	}
	return int64(binary.BigEndian.Uint64(key) ^ 1<<63), string(key[8:]), nil
}

// nameBytes bounds every name in a key.
const nameBytes = 255

// isName reports whether s can be part of a key, which must not run into the next part. The exact grammar of
// repositories, tags and digests is up to the gateway.
func isName(s string) bool {
	if s == "" || len(s) > nameBytes {
		return false
	}
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// behindKeysOf sorts after all keys that have a name as their first part, and before those of the next name.
func behindKeysOf(name string) []byte { return append([]byte(name), separator+1) }
