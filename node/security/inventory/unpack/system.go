package unpack

import (
	"encoding/json"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

const (
	// maxSystemFileBytes bounds an os-release, and a file of Red Hat's buildinfo.
	maxSystemFileBytes = 1 << 20
	maxContentSets     = 64
)

// releaseVariables are those of os-release that are kept.
var releaseVariables = []string{"ID", "ID_LIKE", "VERSION", "VERSION_ID", "VERSION_CODENAME", "PRETTY_NAME", "CPE_NAME"}

func isOSRelease(name string) bool { return name == "etc/os-release" || name == "usr/lib/os-release" }

// describesSystem reports whether a file says which distribution an image has.
func describesSystem(name string) bool {
	return isOSRelease(name) || name == "usr/share/buildinfo/content-sets.json" ||
		strings.HasPrefix(name, "root/buildinfo/content_manifests/") && path.Ext(name) == ".json"
}

// systemFile reads a file that has no packages, but tells about them.
func (w *walker) systemFile(e entry, content io.Reader) error {
	if listsFiles(e.path) {
		return w.addFileList(e, content)
	}
	if e.header.Size > maxSystemFileBytes {
		w.leaveOut(e.path, fmt.Sprintf("it has more than %d MiB", maxSystemFileBytes>>20))
		return nil
	}
	text, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	if isOSRelease(e.path) {
		w.put(e.path, &proto.ListedFile{OsRelease: parseOSRelease(string(text))})
	} else {
		w.put(e.path, parseContentSets(text))
	}
	return nil
}

func parseOSRelease(text string) map[string]string {
	variables := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), "="); slices.Contains(releaseVariables, name) {
			variables[name] = clean(strings.Trim(value, `"'`))
		}
	}
	return variables
}

func parseContentSets(text []byte) *proto.ListedFile {
	var info struct {
		ContentSets []string `json:"content_sets"`
	}
	if err := json.Unmarshal(text, &info); err != nil {
		return &proto.ListedFile{Fault: clean(err.Error())}
	}
	if len(info.ContentSets) > maxContentSets {
		return &proto.ListedFile{Fault: fmt.Sprintf("it has more than %d content sets", maxContentSets)}
	}
	file := &proto.ListedFile{}
	for _, set := range info.ContentSets {
		file.ContentSets = append(file.ContentSets, clean(set))
	}
	return file
}
