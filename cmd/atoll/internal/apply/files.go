package apply

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/gateway/api/configfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

const (
	stdinPath = "-"
	// maxDepth bounds the folders within folders, which links can make endless.
	maxDepth = 16
)

var errTooLarge = fmt.Errorf("the files have more than %d MiB together: apply them in parts, without --prune", configfile.MaxBytes>>20)

// load reads the files that paths name, with what they refer to.
func load(stdin io.Reader, paths []string) ([]configfile.ConfigSource, error) {
	files, err := readAll(stdin, paths)
	for i := range files {
		resolve(&files[i], configfile.Read(files[i]).References)
		files[i].Name = strings.ToValidUTF8(files[i].Name, "?") // From here on it is only shown.
	}
	return files, err
}

func readAll(stdin io.Reader, paths []string) (files []configfile.ConfigSource, err error) {
	var names []string
	for _, path := range paths {
		found, err := find(path, 0)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("folder %s has no .yaml or .yml file: name another", path)
		}
		names = append(names, found...)
	}
	size, entries := 0, 0
	var faults []error
	for _, name := range names {
		file, err := read(stdin, name)
		if size += len(file.Text); size > configfile.MaxBytes {
			return nil, errTooLarge
		}
		if entries += yamltext.CountEntries(file.Text); entries > yamltext.MaxEntries {
			return nil, fmt.Errorf("%s: %s", file.Name, configfile.TooManyEntries)
		}
		files, faults = append(files, file), append(faults, err)
	}
	return files, errors.Join(faults...)
}

// find returns a file, or the files in and below a folder. It skips names that begin with a dot: Git has its own there, and Kubernetes a
// second copy of each file of a ConfigMap.
func find(path string, depth int) (names []string, err error) {
	if path == stdinPath {
		return []string{path}, nil
	}
	isYAML := slices.Contains([]string{".yaml", ".yml"}, strings.ToLower(filepath.Ext(path)))
	info, err := os.Stat(path)
	switch {
	case err != nil: // Also for a broken link, whose objects would be pruned.
		return nil, fmt.Errorf("read what to apply: %w", err)
	case !info.IsDir() && (depth == 0 || isYAML):
		return []string{path}, nil
	case !info.IsDir():
		return nil, nil
	case depth == maxDepth:
		return nil, fmt.Errorf("%s is more than %d folders deep: look for a link that leads back", path, maxDepth)
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		if err == nil && !strings.HasPrefix(entry.Name(), ".") && entry.Name() != "lost+found" {
			var more []string
			more, err = find(filepath.Join(path, entry.Name()), depth+1)
			names = append(names, more...)
		}
	}
	return names, err
}

func read(stdin io.Reader, name string) (file configfile.ConfigSource, err error) {
	from := stdin
	if file.Name = name; name == stdinPath {
		file.Name = "stdin"
	} else {
		opened, err := os.Open(name)
		if err != nil {
			return file, err
		}
		defer opened.Close()
		from = opened
	}
	content, err := io.ReadAll(io.LimitReader(from, configfile.MaxBytes+1))
	if len(content) > configfile.MaxBytes {
		return file, errTooLarge
	}
	if err == nil {
		file.Text, err = textfile.Decode(content)
	}
	if err != nil {
		return file, fmt.Errorf("%s: %w", file.Name, err)
	}
	if number := textfile.LineNotUTF8(file.Text); number > 0 {
		return file, fmt.Errorf("%s:%d: this line is not UTF-8: save the file as UTF-8", file.Name, number)
	}
	return file, nil
}

// resolve reads what a file refers to. The cluster reports what could not be read, with all other mistakes.
func resolve(file *configfile.ConfigSource, references []string) {
	file.Values, file.Unread = map[string]string{}, map[string]string{}
	for _, reference := range references {
		if value, err := lookUp(filepath.Dir(file.Name), reference); err != nil {
			file.Unread[reference] = err.Error()
		} else {
			file.Values[reference] = value
		}
	}
}

func lookUp(folder, reference string) (value string, err error) {
	kind, name, _ := strings.Cut(reference, ":")
	if kind == "env" {
		value, name = os.Getenv(name), "the environment variable "+name
	} else {
		if !filepath.IsAbs(name) {
			name = filepath.Join(folder, name)
		}
		value, err = textfile.ReadText(name)
	}
	switch value = textfile.Trim(value); {
	case err != nil:
		return "", err
	case value == "":
		return "", fmt.Errorf("%s is empty or not set: give it the value", name)
	case !utf8.ValidString(value):
		return "", fmt.Errorf("%s is not UTF-8: give it the value as text", name)
	}
	return value, nil
}

// doubtValues warns of what pasting may have left around the values of files, and around the secrets that they refer to.
func doubtValues(files []configfile.ConfigSource) (warnings []string) {
	for _, file := range files {
		for _, warning := range yamltext.DoubtValues(file.Text) {
			warnings = append(warnings, file.Name+": "+warning)
		}
		for _, reference := range slices.Sorted(maps.Keys(file.Values)) {
			warnings = append(warnings, yamltext.DoubtValue("the value of "+reference, file.Values[reference])...)
		}
	}
	return warnings
}
