// Package hostsfile writes the hosts.toml that has containerd pull through an edge, and reads those of others.
package hostsfile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

const (
	// Name is that of the file, in containerd's folder for a registry.
	Name = "hosts.toml"
	// mark begins every file that may be replaced without asking.
	mark = "# Written by 'atoll edge containerd'"
)

// File is the settings for one registry.
type File struct {
	// Registry and Edge are URLs. The first may be empty.
	Registry, Edge string
	// RegistryCAs and EdgeCAs are paths, which may be relative to the file.
	RegistryCAs, EdgeCAs []string
}

// Write puts the file into a registry's folder.
func (f File) Write(dir string) error {
	text := mark + ", which replaces it.\n"
	if f.Registry != "" {
		text += fmt.Sprintf("server = %q\n", f.Registry)
	}
	text += caLine("", f.RegistryCAs)
	text += fmt.Sprintf("\n[host.%q]\n  capabilities = [\"pull\", \"resolve\"]\n  dial_timeout = \"1s\"\n", f.Edge)
	text += caLine("  ", slices.Concat(f.RegistryCAs, f.EdgeCAs)) // containerd asks the registry for tokens with the edge's settings.
	return WritePublic(filepath.Join(dir, Name), text)
}

func caLine(indent string, paths []string) string {
	if len(paths) == 0 {
		return ""
	}
	var quoted []string
	for _, path := range paths {
		quoted = append(quoted, strconv.Quote(path))
	}
	return indent + "ca = [" + strings.Join(quoted, ", ") + "]\n"
}

// WritePublic writes a file of a registry's folder, such as a CA, so that every user can read it.
func WritePublic(path, text string) error {
	if err := durable.WriteFile(path, []byte(text)); err != nil {
		return err
	}
	return os.Chmod(path, 0o644)
}

// IsOwn reports whether a folder has a file that this package has written.
func IsOwn(dir string) bool {
	content, err := os.ReadFile(filepath.Join(dir, Name))
	return err == nil && strings.HasPrefix(string(content), mark)
}

// AddCA has the file that this package has written beside a registry's CA name that too. It leaves others' files alone.
func AddCA(path string) error {
	dir, name := filepath.Split(path)
	if !IsOwn(dir) {
		return nil
	}
	settings, err := Read(filepath.Join(dir, Name))
	if err != nil {
		return err
	}
	file := File{Registry: settings.Server, RegistryCAs: settings.CAs()}
	if !slices.Contains(file.RegistryCAs, name) {
		file.RegistryCAs = append(file.RegistryCAs, name)
	}
	for edge, trusted := range settings.Host { // It has one.
		file.Edge = edge
		file.EdgeCAs = slices.DeleteFunc(trusted.CAs(), func(ca string) bool { return slices.Contains(file.RegistryCAs, ca) })
	}
	return file.Write(dir)
}
