package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestChooseFiles(t *testing.T) {
	source := t.TempDir()
	for name, size := range map[string]int{"a": 600, "b": 600, "c": 395, "d": 100, "e": 100} {
		filetest.Write(t, filepath.Join(source, name), make([]byte, size))
	}
	layers, err := chooseFiles(source, []int64{1000, 100})
	if got := strings.ReplaceAll(fmt.Sprint(layers), source+"/", ""); err != nil || got != "[[a c] [d]]" {
		t.Errorf("the layers are %s, %v", got, err)
	}
	if _, err := chooseFiles(source, []int64{1000, 1000}); err == nil || !strings.Contains(err.Error(), "only 1 of 2 layers") {
		t.Errorf("with too few files: %v", err)
	}
}
