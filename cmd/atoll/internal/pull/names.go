package pull

import (
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

const (
	// maxNames bounds the files and folders of an artifact, and maxNameBytes the path of each.
	maxNames, maxNameBytes = 100_000, 1024
	// otherWay is the remedy for an artifact that is refused.
	otherWay = "push it again without that, or get its layers as they are with 'atoll image export'"
)

// names keeps the files of an artifact inside their folder, and off each other. It is safe for concurrent use.
type names struct {
	mu sync.Mutex
	// The keys of both maps are folded.
	claimed map[string]file
	folders map[string]bool
}

func newNames() *names { return &names{claimed: map[string]file{}, folders: map[string]bool{}} }

// fold gives one form to the names that some file systems can't tell apart.
func fold(name string) string { return norm.NFC.String(strings.ToLower(name)) }

func checkName(name string) error {
	_, err := filepath.Localize(name)
	misleads := func(r rune) bool { return r == '\\' || !unicode.IsGraphic(r) }
	if err != nil || name == "." || len(name) > maxNameBytes || strings.ContainsFunc(name, misleads) || strings.Contains(fold(name), workFolder) {
		return fmt.Errorf("it has the name %.200q, which is no safe path inside a folder: %s", name, otherWay)
	}
	return nil
}

// claim reserves a file's name. The same file may be claimed again.
func (n *names) claim(f file) error {
	if err := checkName(f.Name); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	key := fold(f.Name)
	other, taken := n.claimed[key]
	collides := taken && other != f || n.folders[key]
	for dir := path.Dir(key); dir != "." && !collides; dir = path.Dir(dir) {
		_, collides = n.claimed[dir]
		n.folders[dir] = true
	}
	if collides {
		return fmt.Errorf("its file %q collides with another of its files: %s", f.Name, otherWay)
	}
	if n.claimed[key] = f; len(n.claimed)+len(n.folders) > maxNames {
		return errTooMany
	}
	return nil
}

var errTooMany = fmt.Errorf("it has more than %d files and folders: get its layers as they are with 'atoll image export'", maxNames)

func (n *names) files() []file {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.SortedFunc(maps.Values(n.claimed), func(a, b file) int { return strings.Compare(a.Name, b.Name) })
}
