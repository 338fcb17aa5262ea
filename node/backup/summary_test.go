package backup

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

var someSummary = BackupSummary{
	Format: backupFormat, Cluster: "one", LogIndex: 126, Time: time.Unix(1_700_000_000, 0).UTC(),
	Metadata: "metadata-00000000000000000126.atoll", WithBlobs: true, FaultCount: 2, Faults: []string{"<é>", "gone"},
}

func TestNoFlippedBitChangesASummary(t *testing.T) {
	encoded, err := encodeSummary(someSummary)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeSummary(bytes.NewReader(encoded)); err != nil || !reflect.DeepEqual(got, someSummary) {
		t.Fatalf("the sound file reads as %+v, %v", got, err)
	}
	for bit := range 8 * len(encoded) {
		damaged := bytes.Clone(encoded)
		damaged[bit/8] ^= 1 << (bit % 8)
		if got, err := decodeSummary(bytes.NewReader(damaged)); err == nil && !reflect.DeepEqual(got, someSummary) {
			t.Fatalf("this file passes as sound: %s", damaged)
		}
	}
}

func TestSummaryWithoutAChecksumOpens(t *testing.T) {
	encoded, err := json.MarshalIndent(someSummary, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := decodeSummary(bytes.NewReader(encoded)); err != nil || !reflect.DeepEqual(got, someSummary) {
		t.Errorf("it reads as %+v, %v", got, err)
	}
}

// Go 1.26 has written this file. It escapes the character that replaces an invalid byte, which Go 1.27 writes as it is.
func TestChecksumDoesNotDependOnTheGoThatReadsIt(t *testing.T) {
	encoded := filetest.ReadBytes(t, "testdata/summary-0.7.0.json")
	want := someSummary
	want.Faults = []string{"<é> \u2028 \ufffd", "gone"}
	if got, err := decodeSummary(bytes.NewReader(encoded)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("it reads as %+v, %v", got, err)
	}
}
