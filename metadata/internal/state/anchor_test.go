package state

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/anchor"
)

// killedWithAnchor returns a state as the code of 0.2.0 has written it: anchored after the log entries that
// applyUpTo(50) makes, and then taken to entry 100 without syncs. It returns the folder as it was at the anchor and at
// the end, and the records at the anchor.
func killedWithAnchor(t *testing.T) (anchored, killed stateFiles, records string) {
	t.Helper()
	stored := func(name string) []byte {
		packed, err := os.ReadFile(filepath.Join("testdata", name+".gz"))
		noError(t, err)
		reader, err := gzip.NewReader(bytes.NewReader(packed))
		noError(t, err)
		content, err := io.ReadAll(reader)
		noError(t, err)
		return content
	}
	d := open(t, t.TempDir())
	applyUpTo(t, d, 50)
	anchored = stateFiles{stateFile: stored("anchored.db")}
	killed = stateFiles{stateFile: stored("killed.db"), anchor.File: stored("anchor")}
	return anchored, killed, dump(t, d)
}

func TestStateWithAnAnchorOpens(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	anchored, killed, want := killedWithAnchor(t)
	halfRemoved := readState(t, open(t, killed.write(t)))[stateFile]
	for name, database := range map[string][]byte{
		"killed":                               killed[stateFile],
		"power failed":                         powerFailure(random, anchored[stateFile], killed[stateFile]),
		"only the roots were written":          append(bytes.Clone(killed[stateFile][:2*pageBytes]), anchored[stateFile][2*pageBytes:]...),
		"killed before the anchor was deleted": halfRemoved,
	} {
		t.Run(name, func(t *testing.T) {
			d := open(t, stateFiles{stateFile: database, anchor.File: killed[anchor.File], anchor.TempFile: nil}.write(t))
			if dump(t, d) != want {
				t.Fatal("the state is not that of the anchor")
			}
			checkFolder(t, d)
			checkGoesOn(t, d, 100)
		})
	}
}

// Without its anchor, nobody knows which pages of such a state are on the disk.
func TestStateWithADamagedAnchorIsRefused(t *testing.T) {
	t.Parallel()
	_, killed, _ := killedWithAnchor(t)
	database, saved := killed[stateFile], killed[anchor.File]
	flipped := bytes.Clone(saved)
	flipped[40] ^= 1
	flipped[len(flipped)/2+40] ^= 1
	for name, files := range map[string]stateFiles{
		"missing":          {stateFile: database},
		"flipped bits":     {stateFile: database, anchor.File: flipped},
		"cut off":          {stateFile: database, anchor.File: saved[:20]},
		"of a later state": {stateFile: readState(t, open(t, t.TempDir()))[stateFile], anchor.File: saved},
	} {
		dir := files.write(t)
		for range 2 { // A refusal must leave the evidence.
			if _, err := Open(Config{Dir: dir, Schema: testSchema}); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("%s: error is %v", name, err)
			}
		}
	}
	checkFolder(t, open(t, stateFiles{anchor.File: saved}.write(t))) // The anchor of a state that is gone means nothing.
}
