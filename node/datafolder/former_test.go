package datafolder

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestGivingUpAnIDIsCompletedAfterACrash(t *testing.T) {
	steps := []string{RaftDir, StateDir, credentialsFile, membershipFile, IdentityFile}
	for done := range len(steps) + 1 {
		dir := t.TempDir()
		old, err := Open(dir, "n1")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"raft/raft.db", "state/state.db", "shards/" + claimFile, credentialsFile, membershipFile} {
			path := filepath.Join(dir, name)
			err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
		}
		if err := errors.Join(err, old.moveInto(old.formerDir(), steps[:done]...), old.Close()); err != nil {
			t.Fatal(err)
		}
		next, err := Open(dir, "n1")
		if err != nil {
			t.Fatalf("after %d steps: %v", done, err)
		}
		_, stale := os.Stat(filepath.Join(dir, credentialsFile))
		if next.Identity.ID == old.Identity.ID || stale == nil || !next.hasClaim() {
			t.Errorf("after %d steps, the folder has its id or its certificate, or lacks its shards", done)
		}
		next.Close()
	}
}
