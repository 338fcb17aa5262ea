package datafolder

import (
	"syscall"
	"testing"
)

// A child has copies of all files from its fork until its exec.
func TestClosedFolderIsFreeWhileAChildStarts(t *testing.T) {
	path := t.TempDir()
	for range 2 {
		folder, err := Open(path, "n1")
		if err != nil {
			t.Fatal(err)
		}
		inherited, err := syscall.Dup(int(folder.lock.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Close(inherited) })
		if err := folder.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
