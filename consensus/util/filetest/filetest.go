// Package filetest reads and writes the files of tests, and fails the test if that does not work.
package filetest

import (
	"os"
	"path/filepath"
	"testing"
)

// Read returns the content of a file.
func Read(t testing.TB, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// Write writes a private file and the folders above it, and returns its path.
func Write(t testing.TB, path, content string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Temp writes a file in a folder of its own, which ends with the test, and returns its path.
func Temp(t testing.TB, content string) string {
	t.Helper()
	return Write(t, filepath.Join(t.TempDir(), "file"), content)
}
