package node

import (
	"fmt"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/events"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/settings"
)

// TestLimitsOfNodes: the second table of docs/limits.md is what the code has.
func TestLimitsOfNodes(t *testing.T) {
	content := filetest.Read(t, "../docs/limits.md")
	_, rest, found := strings.Cut(content, "| at a time | at most | setting | beyond that |\n|-|-|-|-|\n")
	if !found {
		t.Fatal("docs/limits.md has no table of what there may be at a time")
	}
	got, _, _ := strings.Cut(rest, "\n\n")
	limits := settings.DefaultConfig().Limits
	want := strings.Join([]string{
		fmt.Sprintf("| connections of clients to a node | half of the files that it may open, and %d | `limits.connections` | closed at once; `/readyz` is 503 while another node accepts more |", maxClientConnections),
		fmt.Sprintf("| connections to a node's operations port | %d | | closed at once |", maxOperationsConnections),
		fmt.Sprintf("| requests that send blobs to a node | %d | `limits.uploads` | wait for 10 s, then 503; `/readyz` as above |", limits.Uploads),
		fmt.Sprintf("| requests that download blobs from a node | %d | `limits.pulls` | wait for 10 s, then 429 |", limits.Pulls),
		fmt.Sprintf("| unfinished uploads of an account | %d | `limits.uploads-per-account` | the longest-idle upload is evicted if it has been idle for %.0f minutes, else 429 |",
			limits.UploadsPerAccount, metadata.UploadRest.Minutes()),
		fmt.Sprintf("| requests that read or follow [events](webhooks.md#follow-the-event-feed) of a node | %d | | 503 |", events.MaxReaders),
	}, "\n")
	if got != want {
		t.Errorf("the table in docs/limits.md should be:\n%s", want)
	}
}
