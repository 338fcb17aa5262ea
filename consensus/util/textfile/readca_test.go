package textfile

import (
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestReadCALeavesKeysBehind(t *testing.T) {
	c := newChain()
	file := filepath.Join(t.TempDir(), "both.pem")
	filetest.Write(t, file, c.key+c.root)
	if got, err := ReadCA(file); err != nil || got != c.root {
		t.Errorf("got %q, %v", got, err)
	}
}
