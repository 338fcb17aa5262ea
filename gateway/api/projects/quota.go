package projects

import (
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata/policy"
)

// ParseQuota reads a size like 200GiB for a client. An empty text is no limit.
func ParseQuota(text string) (uint64, error) {
	if text == "" {
		return 0, nil
	}
	size, err := policy.ParseBytes(text)
	if err != nil {
		return 0, api.Invalid("%v", err)
	}
	return uint64(size), nil
}

// FormatQuota undoes ParseQuota.
func FormatQuota(bytes uint64) string {
	if bytes == 0 {
		return ""
	}
	return policy.ExactBytes(bytes)
}
