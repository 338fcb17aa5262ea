// Package hostsfile writes the hosts.toml that has containerd pull through an edge.
package hostsfile

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/consensus/durable"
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

// caSetting matches a line of CAs. Earlier releases wrote a single one without brackets.
var caSetting = regexp.MustCompile(`(?m)^( *)ca = \[?(".*")\]?$`)

// AddCA has the file that this package has written beside a registry's CA name that too. It leaves others' files alone.
func AddCA(path string) error {
	dir, name := filepath.Split(path)
	if !IsOwn(dir) {
		return nil
	}
	content, err := os.ReadFile(filepath.Join(dir, Name))
	if err != nil {
		return err
	}
	const edgeHeading = "\n[host."
	sections := strings.Split(string(content), edgeHeading)
	for i, section := range sections {
		switch quoted := strconv.Quote(name); {
		case strings.Contains(section, quoted):
		case caSetting.MatchString(section):
			sections[i] = caSetting.ReplaceAllString(section, "${1}ca = [${2}, "+quoted+"]")
		default:
			sections[i] += caLine("", []string{name})
		}
	}
	return WritePublic(filepath.Join(dir, Name), strings.Join(sections, edgeHeading))
}
