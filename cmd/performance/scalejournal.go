package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// These are the highest ratios that are wanted.
const (
	wantedGrowth        = 2
	wantedOfUsual       = 3
	wantedAfterDeletion = 0.25
)

// journal is what a later run in the same folder needs to go on.
type journal struct {
	path     string
	Password string
	Cluster  fillMark
	// Figures are kept by size and name.
	Figures map[int]map[string]scaleFigure
}

// fillMark says how far a site is filled.
type fillMark struct {
	// Prepared says that it has the policy, the feed and the base images.
	Prepared bool
	// All images with a number below Images are there. Goal is the size that the last fill has aimed at.
	Images, Goal int
}

// scaleFigure is a value that was measured with so many images.
type scaleFigure struct {
	Value  float64
	Images int
}

// openJournal creates the folder and its journal if they are missing.
func openJournal(folder string) (*journal, error) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, err
	}
	j := &journal{path: filepath.Join(folder, "journal.json"), Password: rand.Text(), Figures: map[int]map[string]scaleFigure{}}
	content, err := os.ReadFile(j.path)
	if errors.Is(err, os.ErrNotExist) {
		return j, j.save()
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(content, j); err != nil {
		return nil, fmt.Errorf("read %s: %w: name another folder with --keep", j.path, err)
	}
	return j, nil
}

func (j *journal) save() error {
	content, err := json.MarshalIndent(j, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(j.path+".new", content, 0o600); err != nil {
		return err
	}
	return os.Rename(j.path+".new", j.path)
}

// record prints a figure of a site, and keeps it.
func (r *scaleRun) record(s *site, name string, value float64, unit string) {
	if r.journal.Figures[r.size] == nil {
		r.journal.Figures[r.size] = map[string]scaleFigure{}
	}
	r.journal.Figures[r.size][name] = scaleFigure{Value: value, Images: s.mark.Images}
	r.say("%s: %.2f %s (%d images)", name, value, unit, s.mark.Images)
}

// compare prints the ratio of a value to an earlier figure, if that was measured.
func (r *scaleRun) compare(value float64, size int, name string, wanted float64) {
	earlier, ok := r.journal.Figures[size][name]
	if !ok {
		return
	}
	ratio := value / earlier.Value
	judged := finding{Wanted: fmt.Sprint("at most ", wanted), Met: ratio <= wanted}
	r.say("    %.2f times %q (%d images); wanted %s: %s", ratio, name, earlier.Images, judged.Wanted, judged.verdict())
}

// recordGrowth records a figure, and compares it with that of the first size.
func (r *scaleRun) recordGrowth(name string, value float64, unit string) {
	r.record(r.site, name, value, unit)
	if first := r.options.sizes[0]; r.size > first {
		r.compare(value, first, name, wantedGrowth)
	}
}
