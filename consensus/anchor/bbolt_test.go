package anchor

import (
	"encoding/binary"
	"path/filepath"
	"regexp"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// provedVersion is the version of bbolt that this package is known to be right with.
const provedVersion = "v1.5.1"

const howToProve = `This package writes to bbolt's files behind its back, which was proved safe for bbolt ` + provedVersion + ` only.
Before another version is used, compare its source with that of ` + provedVersion + `:
  1. internal/common/meta.go, page.go: roots are laid out as root.go says. consensus/internal/logstore/pages.go has the rest of the format.
  2. tx.go, Commit: all pages are written before the root.
Then lose power often, and set provedVersion:
  go test -count=50 -run PowerFailure ./metadata/internal/state
  go run ./jepsen --nemesis power-all --time 10m`

func TestBboltIsTheProvedVersion(t *testing.T) {
	content := filetest.ReadBytes(t, filepath.Join("..", "..", "go.mod"))
	used := regexp.MustCompile(`(?m)^\s*(?:require\s+)?go\.etcd\.io/bbolt\s+(v\S+)`).FindSubmatch(content)
	if used == nil {
		t.Fatal("go.mod does not say which version of bbolt is used")
	}
	if version := string(used[1]); version != provedVersion {
		t.Errorf("go.mod has bbolt %s.\n%s", version, howToProve)
	}
	if regexp.MustCompile(`go\.etcd\.io/bbolt(\s+v\S+)?\s+=>`).Match(content) {
		t.Errorf("go.mod replaces bbolt.\n%s", howToProve)
	}
}

// Roots are where root.go looks for them, and have what it says.
func TestBboltsFormat(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	db, err := bolt.Open(path, 0o600, &bolt.Options{PageSize: PageBytes})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, listed := range []bool{true, false} {
		db.NoFreelistSync = !listed
		if err := db.Update(func(*bolt.Tx) error { return nil }); err != nil {
			t.Fatal(err)
		}
		var transaction, pages uint64
		if err := db.View(func(tx *bolt.Tx) error {
			transaction, pages = uint64(tx.ID()), uint64(tx.Size()/PageBytes)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		content := filetest.ReadBytes(t, path)
		root := content[transaction%rootSlots*PageBytes:][:rootBytes]
		number := func(at int) uint64 { return binary.NativeEndian.Uint64(root[at:]) }
		half := func(at int) uint32 { return binary.NativeEndian.Uint32(root[at:]) }
		if half(16) != 0xED0CDAED || half(20) != 2 || half(24) != PageBytes || number(0) != transaction%rootSlots ||
			number(56) != pages || rootTransaction(root) != transaction || listsFreePages(root) != listed || !isIntact(root) {
			t.Errorf("transaction %d of %d pages has the root %x.\n%s", transaction, pages, root, howToProve)
		}
	}
}
