package clientpath

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// experienceFile is in the data folder, and has a line for each thing that has worked. It may be deleted.
const experienceFile = "probed"

// Experience remembers what has ever worked from this node, since only the failure of that is a fault. It outlasts the process: a new
// firewall often comes with a restart of all machines. Safe for concurrent use.
type Experience struct {
	path string
	log  zerolog.Logger

	mu     sync.Mutex // guards what follows
	worked []string
	saved  int
}

// OpenExperience reads it from a data folder. What can't be read is learned again.
func OpenExperience(folder string, log zerolog.Logger) *Experience {
	path := filepath.Join(folder, experienceFile)
	content, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn().Err(err).Msg("cannot read which of the clients' paths have worked before")
	}
	worked := strings.Fields(string(content))
	return &Experience{path: path, log: log, worked: worked, saved: len(worked)}
}

func (e *Experience) has(word string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Contains(e.worked, word)
}

func (e *Experience) add(word string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !slices.Contains(e.worked, word) {
		e.worked = append(e.worked, word)
	}
}

// save writes the file if anything was added. It is for one goroutine.
func (e *Experience) save() {
	e.mu.Lock()
	worked := e.worked
	isNew := len(worked) > e.saved
	e.saved = len(worked)
	e.mu.Unlock()
	if !isNew {
		return
	}
	if err := durable.WriteFile(e.path, []byte(strings.Join(worked, "\n")+"\n")); err != nil {
		e.log.Warn().Err(err).Msg("cannot save which of the clients' paths work; a restart forgets that")
	}
}
