package unpack

import (
	"bytes"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

const (
	// headBytes is how much of a file tells its kind.
	headBytes = 1024
	// bundleBytes is the size from which a script is taken to carry a program, as a phar or an installer does.
	bundleBytes = 1 << 20
)

var (
	// programMagics begin WebAssembly and Mach-O, and archiveMagics zip, 7z, deb, rpm and SquashFS.
	programMagics = []string{"\x00asm", "\xcf\xfa\xed\xfe", "\xce\xfa\xed\xfe"}
	archiveMagics = []string{"PK\x03\x04", "7z\xbc\xaf", "!<arch>\ndebian", "\xed\xab\xee\xdb", "hsqs"}
	// archiveEndings are for those whose first bytes say no more than that they are compressed, as manual pages are too.
	archiveEndings = []string{".tar.gz", ".tar.xz", ".tar.bz2", ".tar.zst", ".tgz", ".txz", ".tbz2", ".apk", ".crate", ".phar", ".asar"}
	// documents are zip archives without programs.
	documents = []string{".docx", ".xlsx", ".pptx", ".odt", ".ods", ".odp", ".epub", ".npz"}
)

// kindOf returns packages.Program, packages.Archive, or an empty string for any other file. Shared libraries are programs.
func kindOf(e entry, head []byte) string {
	const tarMagicAt = 257
	begins := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	ends := func(ending string) bool { return strings.HasSuffix(e.path, ending) }
	switch {
	case begins("\x7fELF") && !ends(".o"), isPE(head), slices.ContainsFunc(programMagics, begins), begins("#!") && e.header.Size >= bundleBytes:
		return packages.Program
	case len(head) == 0 || slices.ContainsFunc(documents, ends):
		return ""
	case slices.ContainsFunc(archiveMagics, begins), slices.ContainsFunc(archiveEndings, ends):
		return packages.Archive
	case len(head) > tarMagicAt && bytes.HasPrefix(head[tarMagicAt:], []byte("ustar")):
		return packages.Archive
	}
	return ""
}

// isPE reports whether a file is a program of Windows, or an assembly of .NET.
func isPE(head []byte) bool {
	return bytes.HasPrefix(head, []byte("MZ")) && bytes.Contains(head, []byte("PE\x00\x00"))
}

// identifyParts accounts for the unidentified files that belong to a listed runtime, or to a package of .NET. Java's own jars are
// listed with its version.
func (w *walker) identifyParts() {
	const maxInstallations = 64
	var installed []installation
	for _, name := range slices.Sorted(maps.Keys(w.files)) {
		if one, found := installationOf(name, w.files[name]); found && len(installed) < maxInstallations {
			installed = append(installed, one)
		}
	}
	for name, file := range w.files {
		if file.GetUnidentified() == "" || w.assemblies[name] || w.assemblies[path.Dir(name)+"/"] {
			file.Unidentified = ""
			continue
		}
		i := slices.IndexFunc(installed, func(one installation) bool { return one.parts.MatchString(name) })
		if i < 0 {
			continue
		}
		file.Unidentified = ""
		if stem, isJar := strings.CutSuffix(path.Base(name), ".jar"); isJar && len(file.GetPackages()) == 0 {
			file.Packages = append(file.Packages, guessedJar("java", stem, installed[i].version))
		}
	}
}
