package headers

import (
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/proto"
)

// Used says of the manifest of a PUT when it was last pushed and pulled at its source: two times in Unix milliseconds with a space
// between them, 0 for never. A GET or HEAD that has it, with any value, gets back what the cluster has recorded. Such a
// HEAD does not count as a use.
const Used = "X-Atoll-Used"

// SourceUse parses the header Used; nil without it, or if it is not two times.
func SourceUse(header http.Header) *proto.SourceUse {
	if header.Get(Used) == "" {
		return nil
	}
	use := &proto.SourceUse{}
	if _, err := fmt.Sscanf(header.Get(Used), "%d %d", &use.PushedUnixMs, &use.PulledUnixMs); err != nil {
		return nil
	}
	return use
}

// SetUsed sets that header.
func SetUsed(header http.Header, use *proto.SourceUse) {
	header.Set(Used, fmt.Sprintf("%d %d", max(use.GetPushedUnixMs(), 0), max(use.GetPulledUnixMs(), 0)))
}
