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
	layer, owner  string
	ownerUnmarked bool
	packages      []foldedPackage
	// contentSets include those of the files that it has replaced, since Red Hat's builds write only their own.
	contentSets []string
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
		if f.wanted != nil && len(file.GetPackages()) == 0 && file.GetUnidentified() != "" {
			delete(f.files, file.GetPath())
			continue
		}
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
	next := &foldedFile{ListedFile: file, layer: layer, owner: file.GetOwner(), ownerUnmarked: file.GetOwnerUnmarked()}
	next.contentSets = file.GetContentSets()
	if earlier != nil {
		next.contentSets = slices.Concat(earlier.contentSets, next.contentSets)
	}
	same := earlier != nil && earlier.GetChecksum() == file.GetChecksum()
	for _, p := range file.GetPackages() {
		if f.wanted == nil || f.wanted(p) {
			from, known := brought[identityOf(p)]
			next.packages, same = append(next.packages, foldedPackage{p, cmp.Or(from, layer)}), same && known
		}
	}
	if same && next.owner == "" { // chmod and chown copy a file into a layer, without the list that says whose it is.
		next.owner = earlier.owner
		next.ownerUnmarked = earlier.ownerUnmarked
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

// fill adds the system, the packages and the files that are unread or unidentified.
func (f *folder) fill(contents *packages.Contents) {
	contents.System = f.system()
	builders := f.builders(contents.System)
	for path, file := range f.files {
		if project, isLock := strings.CutSuffix(path, "composer.lock"); isLock && f.files[project+composerInstalled] != nil {
			continue
		}
		// A search has left out the system and the owners.
		file.addTo(contents, file.owner != "" && (f.wanted != nil || builders.isOfDistribution(file)))
	}
	slices.SortFunc(contents.Packages, func(a, b packages.Package) int {
		if order := cmp.Or(strings.Compare(string(a.Type), string(b.Type)), strings.Compare(a.Name, b.Name)); order != 0 {
			return order
		}
		return cmp.Or(strings.Compare(a.Version, b.Version), strings.Compare(a.Path, b.Path), strings.Compare(a.Architecture, b.Architecture))
	})
	slices.SortFunc(contents.Unread, func(a, b packages.UnreadFile) int { return strings.Compare(a.Path, b.Path) })
	slices.SortFunc(contents.Unidentified, func(a, b packages.UnidentifiedFile) int { return strings.Compare(a.Path, b.Path) })
}

func (file *foldedFile) addTo(contents *packages.Contents, ofDistribution bool) {
	path := "/" + file.GetPath()
	for _, p := range file.packages {
		shown := packageOf(p, path, file.owner)
		shown.ThirdParty = file.owner != "" && !ofDistribution || shown.Type.OfSystem() && isForeignBuild(p.ListedPackage)
		contents.Packages = append(contents.Packages, shown)
	}
	if file.GetFault() != "" {
		contents.Unread = append(contents.Unread, packages.UnreadFile{Path: path, Layer: file.layer, Reason: file.GetFault(), OfDistribution: ofDistribution})
	}
	if ofDistribution {
		return
	}
	add := func(path, kind string) {
		contents.Unidentified = append(contents.Unidentified, packages.UnidentifiedFile{Path: path, Kind: kind, Layer: file.layer, Owner: file.owner})
	}
	if kind := file.GetUnidentified(); kind != "" {
		add(path, kind)
	}
	for _, jar := range file.GetUnidentifiedJars() {
		add(path+"!/"+jar, packages.Jar)
	}
}

// system returns nil if there is no os-release.
func (f *folder) system() *packages.System {
	var contentSets []string
	for _, file := range f.files {
		contentSets = append(contentSets, file.contentSets...)
	}
	slices.Sort(contentSets)
	for _, path := range osReleases {
		if file := f.files[path]; file != nil && len(file.GetOsRelease()) > 0 {
			release := file.GetOsRelease()
			return &packages.System{
				ID: release["ID"], IDLike: release["ID_LIKE"], VersionID: release["VERSION_ID"], Codename: release["VERSION_CODENAME"],
				Name: release["PRETTY_NAME"], Version: release["VERSION"], CPE: release["CPE_NAME"], ContentSets: slices.Compact(contentSets),
			}
		}
	}
	return nil
}

func packageOf(p foldedPackage, path, owner string) packages.Package {
	shown := packages.Package{
		Type: packages.Type(p.GetType()), Name: p.GetName(), Version: p.GetVersion(), Epoch: int(p.GetEpoch()), Module: p.GetModule(),
		SourceName: p.GetSourceName(), Architecture: p.GetArchitecture(), License: p.GetLicense(), Path: path, Layer: p.layer, Owner: owner,
		Private: p.GetPrivate(),
	}
	if shown.Type.OfSystem() {
		shown.SourceName, shown.SourceVersion = cmp.Or(p.GetSourceName(), p.GetName()), cmp.Or(p.GetSourceVersion(), p.GetVersion())
	}
	return shown
}
