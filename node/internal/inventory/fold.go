package inventory

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// osReleases are the places of os-release, in the order in which they count. The first is mostly a link to the second.
var osReleases = []string{"etc/os-release", "usr/lib/os-release"}

// composerInstalled lists what Composer has installed in a project. It counts instead of the lock file, which also has the tools for
// development.
const composerInstalled = "vendor/composer/installed.json"

// folder lays lists over each other, as a container runtime does with layers.
type folder struct {
	// wanted says which packages are kept; nil for all.
	wanted func(*proto.ListedPackage) bool
	files  map[string]*foldedFile
}

type foldedFile struct {
	*proto.ListedFile
	layer, owner string
	packages     []foldedPackage
}

// foldedPackage is a package with the layer that brought it.
type foldedPackage struct {
	*proto.ListedPackage
	layer string
}

func newFolder(wanted func(*proto.ListedPackage) bool) *folder {
	return &folder{wanted: wanted, files: map[string]*foldedFile{}}
}

// add lays a layer's list on top.
func (f *folder) add(layer string, list *proto.PackageList) {
	var added []*foldedFile
	for _, file := range list.GetFiles() {
		if next := f.follow(f.files[file.GetPath()], layer, file); f.wanted == nil || len(next.packages) > 0 || strings.HasSuffix(file.GetPath(), composerInstalled) {
			added = append(added, next)
		} else {
			delete(f.files, file.GetPath())
		}
	}
	if hidden := list.GetHidden(); len(hidden) > 0 {
		maps.DeleteFunc(f.files, func(path string, _ *foldedFile) bool { return hides(hidden, path) })
	}
	for _, file := range added {
		f.files[file.GetPath()] = file
	}
}

// follow returns a file that replaces an earlier one, or nil. A package that both have stays with the layer that brought it: a
// system's database is written whole each time.
func (f *folder) follow(earlier *foldedFile, layer string, file *proto.ListedFile) *foldedFile {
	type identity struct {
		name, version, architecture string
		epoch                       uint32
	}
	identityOf := func(p *proto.ListedPackage) identity {
		return identity{p.GetName(), p.GetVersion(), p.GetArchitecture(), p.GetEpoch()}
	}
	var brought map[identity]string
	if earlier != nil {
		brought = make(map[identity]string, len(earlier.packages))
		for _, p := range earlier.packages {
			brought[identityOf(p.ListedPackage)] = p.layer
		}
	}
	next, same := &foldedFile{ListedFile: file, layer: layer, owner: file.GetOwner()}, earlier != nil
	for _, p := range file.GetPackages() {
		if f.wanted == nil || f.wanted(p) {
			from, known := brought[identityOf(p)]
			next.packages, same = append(next.packages, foldedPackage{p, cmp.Or(from, layer)}), same && known
		}
	}
	if same { // chmod and chown copy a file into a layer, without the list that says whose it is.
		next.owner = cmp.Or(next.owner, earlier.owner)
	}
	return next
}

// hides reports whether a path, or a folder above it, is among some sorted paths.
func hides(hidden []string, path string) bool {
	for {
		if _, found := slices.BinarySearch(hidden, path); found || path == "" {
			return found
		}
		path = path[:max(0, strings.LastIndexByte(path, '/'))]
	}
}

// fill adds the system, the packages and the unread files.
func (f *folder) fill(contents *packages.Contents) {
	var contentSets []string
	for path, file := range f.files {
		if project, isLock := strings.CutSuffix(path, "composer.lock"); isLock && f.files[project+composerInstalled] != nil {
			continue
		}
		path = "/" + path
		for _, p := range file.packages {
			contents.Packages = append(contents.Packages, packageOf(p, path, file.owner))
		}
		if file.GetFault() != "" {
			contents.Unread = append(contents.Unread, packages.UnreadFile{Path: path, Layer: file.layer, Reason: file.GetFault()})
		}
		contentSets = append(contentSets, file.GetContentSets()...)
	}
	slices.SortFunc(contents.Packages, func(a, b packages.Package) int {
		if order := cmp.Or(strings.Compare(string(a.Type), string(b.Type)), strings.Compare(a.Name, b.Name)); order != 0 {
			return order
		}
		return cmp.Or(strings.Compare(a.Version, b.Version), strings.Compare(a.Path, b.Path), strings.Compare(a.Architecture, b.Architecture))
	})
	slices.SortFunc(contents.Unread, func(a, b packages.UnreadFile) int { return strings.Compare(a.Path, b.Path) })
	slices.Sort(contentSets)
	for _, path := range osReleases {
		if file := f.files[path]; file != nil && len(file.GetOsRelease()) > 0 {
			release := file.GetOsRelease()
			contents.System = &packages.System{
				ID: release["ID"], IDLike: release["ID_LIKE"], VersionID: release["VERSION_ID"], Codename: release["VERSION_CODENAME"],
				Name: release["PRETTY_NAME"], Version: release["VERSION"], CPE: release["CPE_NAME"], ContentSets: slices.Compact(contentSets),
			}
			return
		}
	}
}

func packageOf(p foldedPackage, path, owner string) packages.Package {
	shown := packages.Package{
		Type: packages.Type(p.GetType()), Name: p.GetName(), Version: p.GetVersion(), Epoch: int(p.GetEpoch()),
		SourceName: p.GetSourceName(), Architecture: p.GetArchitecture(), License: p.GetLicense(), Path: path, Layer: p.layer, Owner: owner,
	}
	if shown.Type.OfSystem() {
		shown.SourceName, shown.SourceVersion = cmp.Or(p.GetSourceName(), p.GetName()), cmp.Or(p.GetSourceVersion(), p.GetVersion())
	}
	return shown
}
