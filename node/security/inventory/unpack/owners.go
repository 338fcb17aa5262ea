package unpack

import (
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	rpmdb "github.com/erikvarga/go-rpmdb/pkg"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// maxFileListBytes bounds all lists of files in a layer together.
const maxFileListBytes = 128 << 20

// owners tells which of a layer's files a system's package has installed. A package manager writes a file and the list that names it
// into the same layer. A later layer that replaces the file has no such list, and so its file has no owner.
//
// The lists may come before or after the files, so they are kept until the end.
type owners struct {
	// texts are the lists of dpkg and apk's database, and rpms the copies of rpm's databases, by their paths in the layer.
	texts map[string]string
	rpms  map[string]string
	bytes int64
	// chiseled has the owners by path, from Chisel's manifest.
	chiseled map[string]string
}

// listsFiles reports whether a file is one of dpkg's lists of files. Distroless images have them beside each package's status.
func listsFiles(name string) bool {
	return strings.HasPrefix(name, "var/lib/dpkg/info/") && strings.HasSuffix(name, ".list") ||
		strings.HasPrefix(name, "var/lib/dpkg/status.d/") && strings.HasSuffix(name, ".md5sums")
}

func (w *walker) addFileList(e entry, content io.Reader) error {
	if w.owners.bytes += int64(len(e.path)) + e.header.Size; w.owners.bytes > maxFileListBytes {
		return refusal(fmt.Sprintf("its packages' lists of files have more than %d MiB", maxFileListBytes>>20))
	}
	text := make([]byte, e.header.Size)
	_, err := io.ReadFull(content, text)
	if w.owners.texts == nil {
		w.owners.texts = map[string]string{}
	}
	w.owners.texts[e.path] = string(text)
	return err
}

func (o *owners) addRPM(name, copied string) {
	if o.rpms == nil {
		o.rpms = map[string]string{}
	}
	o.rpms[name] = copied
}

// mergedPath returns a path without "usr/". Where /bin and /lib are links into /usr, lists and layers differ in that.
func mergedPath(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(name, "./"), "/"), "usr/")
}

// assign sets the owners of the files, and the modules of rpm's packages.
func (o *owners) assign(files map[string]*proto.ListedFile) {
	wanted := map[string][]*proto.ListedFile{}
	for name, file := range files {
		if len(file.GetPackages()) == 0 || !packages.Type(file.GetPackages()[0].GetType()).OfSystem() {
			wanted[mergedPath(name)] = append(wanted[mergedPath(name)], file)
		}
	}
	own := func(owner, name string, marked bool) {
		for _, file := range wanted[mergedPath(name)] {
			file.Owner = clean(owner)
			file.OwnerUnmarked = !marked
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.chiseled)) {
		own(o.chiseled[name], name, true)
	}
	for _, name := range slices.Sorted(maps.Keys(o.texts)) {
		if listsFiles(name) {
			eachDebianFile(name, o.texts[name], own)
		} else {
			eachAlpineFile(o.texts[name], own)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.rpms)) {
		if len(files[name].GetPackages()) > 0 {
			readRPMs(o.rpms[name], files[name].GetPackages(), own)
		}
	}
}

// fileVisitor gets a file of a package. marked says that the package has what a distribution's build leaves in it.
type fileVisitor func(owner, name string, marked bool)

// eachDebianFile reads a list like libc6:amd64.list, which has a path in each line, or libc6.md5sums, which has a sum before each.
func eachDebianFile(list, text string, visit fileVisitor) {
	extension := path.Ext(list)
	owner, _, _ := strings.Cut(strings.TrimSuffix(path.Base(list), extension), ":")
	docs := "usr/share/doc/" + owner
	linksDocs := strings.Contains(text, docs+"\n") && !strings.Contains(text, docs+"/")
	marked := linksDocs || strings.Contains(text, docs+"/changelog.Debian")
	for line := range strings.SplitSeq(text, "\n") {
		if extension == ".md5sums" {
			_, line, _ = strings.Cut(line, "  ")
		}
		visit(owner, line, marked)
	}
}

// eachAlpineFile reads apk's database, in which P: begins a package, c: is its commit, F: a folder, and R: is a file.
func eachAlpineFile(text string, visit fileVisitor) {
	const commitDigits = 40
	var owner, commit, folder string
	for line := range strings.SplitSeq(text, "\n") {
		switch field, value, _ := strings.Cut(line, ":"); field {
		case "P":
			owner, commit, folder = value, "", ""
		case "c":
			commit = value
		case "F":
			folder = value
		case "R":
			visit(owner, folder+"/"+value, len(commit) >= commitDigits)
		}
	}
}

// readRPMs reads what the extractor has left out of a database: the files, and the modules of the listed packages. A file that it misses
// has no owner, and is judged like any other.
func readRPMs(database string, listed []*proto.ListedPackage, visit fileVisitor) {
	db, err := rpmdb.Open(database)
	if err != nil {
		return
	}
	defer func() { _ = db.Close() }() // It was only read.
	installed, _ := db.ListPackages()
	modules := map[string]string{}
	for _, p := range installed {
		if label := strings.Split(p.Modularitylabel, ":"); len(label) >= 2 {
			modules[p.Name] = clean(label[0] + ":" + label[1])
		}
		names, _ := p.InstalledFileNames()
		for _, name := range names {
			visit(p.Name, name, true)
		}
	}
	for _, p := range listed {
		p.Module = modules[p.GetName()]
	}
}
