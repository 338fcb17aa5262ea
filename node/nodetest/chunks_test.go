package nodetest

import (
	"bytes"
	"net/http"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// TestSmallChunksAreMerged pushes a blob in so many small chunks, one after the other on different nodes, that their extents are merged on the
// way. What is pulled is what was pushed, and the checks at the end find every shard where it belongs.
func TestSmallChunksAreMerged(t *testing.T) { nettest.Run(t, testSmallChunksAreMerged) }

func testSmallChunksAreMerged(t *testing.T) {
	needtest.Slow(t, "pushes a thousand chunks")
	c := Start(t, 3)
	const chunks, chunkBytes = 1030, 16 << 10 // The 1024th completes 16 MiB.
	content := Bytes(1, chunks*chunkBytes)
	response, _, err := c.Members[0].expect(http.StatusAccepted, "POST", "/v2/app/blobs/uploads/", nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range chunks {
		chunk := bytes.NewReader(content[i*chunkBytes : (i+1)*chunkBytes])
		if response, _, err = c.Members[i%3].expect(http.StatusAccepted, "PATCH", response.Header.Get("Location"), chunk); err != nil {
			t.Fatal(err)
		}
	}
	c.Members[1].answers(t, http.StatusCreated, "PUT", withDigest(t, response.Header.Get("Location"), Digest(content)), nil)
	c.remember(Acked{Repository: "app", Digest: Digest(content), Size: len(content)})
	if extents := c.Members[2].extentsOf(t, Digest(content)); len(extents) != 1+chunks-1024 {
		t.Errorf("the blob has %d extents", len(extents))
	}
	c.Check()
}
