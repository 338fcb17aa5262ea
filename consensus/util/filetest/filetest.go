// Package filetest reads and writes the files of tests, and fails the test if that does not work. It also makes
// content for them, and collects logs.
package filetest

import (
	"encoding/binary"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
)

// Read returns the text of a file.
func Read(t testing.TB, path string) string {
	t.Helper()
	return string(ReadBytes(t, path))
}

// ReadBytes returns the content of a file.
func ReadBytes(t testing.TB, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// Write writes a private file and the folders above it, and returns its path.
func Write[Content string | []byte](t testing.TB, path string, content Content) string {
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

// Tree returns the content of each file below a folder, by its path.
func Tree(t testing.TB, folder string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(folder, func(path string, entry os.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files[path] = Read(t, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// Noise returns bytes that don't compress, and are the same for the same seed.
func Noise(size int, seed uint64) []byte {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[:], seed)
	content := make([]byte, size)
	_, _ = rand.NewChaCha8(key).Read(content) // It never fails.
	return content
}
