package input

import "github.com/atollregistry/atoll/metadata/policy"

// ParseBytes reads a size as in a policy, with an optional unit; 1KB or 1K is 1000 bytes, 1KiB or 1Ki is 1024.
func ParseBytes(text string) (int64, error) {
	size, err := policy.ParseBytes(text)
	if err != nil {
		return 0, errValue
	}
	return size, nil
}

// FormatBytes writes a size with up to three digits.
func FormatBytes(n uint64) string { return policy.FormatBytes(n) }
