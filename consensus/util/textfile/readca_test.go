package textfile

import (
	"os"
	"path/filepath"
	"testing"
)

func TestReadCALeavesKeysBehind(t *testing.T) {
	c := newChain(t)
	file := filepath.Join(t.TempDir(), "both.pem")
	if err := os.WriteFile(file, []byte(c.key+c.root), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadCA(file); err != nil || got != c.root {
		t.Errorf("got %q, %v", got, err)
	}
}
