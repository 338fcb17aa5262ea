package kubelet

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// replaceFile gives a file its content and its mode in one step, since the kubelet may run the program at any time.
func replaceFile(path string, content []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return durable.Publish(path, content, mode, os.Rename)
}

// replaceConfig keeps a link to the file, and the file's mode: other providers may have secrets in it.
func replaceConfig(path string, content []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return replaceFile(path, content, 0o644)
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	return replaceFile(target, content, info.Mode().Perm())
}

// copyProgram makes no link, since the kubelet would not start once the original is gone.
func copyProgram(to string) error {
	original, err := os.Executable()
	if err != nil {
		return err
	}
	program, err := os.ReadFile(original)
	if err != nil {
		return err
	}
	return replaceFile(to, program, 0o755)
}
