package dev

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

func TestNodeLogRotates(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	filetest.Write(t, path, bytes.Repeat([]byte("old\n"), maxNodeLogBytes/4-1))
	shown := 0
	log, err := openNodeLog(path, func([]byte) { shown++ }, func(err error) { t.Errorf("log is broken: %v", err) })
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"1\n", "2\n", "3\n"} {
		if _, err := io.WriteString(log, text); err != nil {
			t.Fatal(err)
		}
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(path)
	if err != nil || string(content) != "3\n" {
		t.Errorf("log is %q, %v, want the line that had no room", content, err)
	}
	info, err := os.Stat(path + ".1")
	if err != nil || info.Size() != maxNodeLogBytes {
		t.Errorf("log.1: %v, %v", info, err)
	}
	if shown != 3 {
		t.Errorf("%d lines were shown, want 3", shown)
	}
}

// A log that can't be written is told once, and the child does not notice.
func TestNodeLogBroken(t *testing.T) {
	told := 0
	log, err := openNodeLog(filepath.Join(t.TempDir(), "log"), func([]byte) {}, func(error) { told++ })
	if err != nil {
		t.Fatal(err)
	}
	log.file.Close()
	for range 3 {
		if n, err := log.Write([]byte("line\n")); n != 5 || err != nil {
			t.Fatalf("Write = %d, %v", n, err)
		}
	}
	if told != 1 {
		t.Errorf("told %d times", told)
	}
}
