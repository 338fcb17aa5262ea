package unpack

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"slices"
	"strings"

	config "github.com/google/osv-scalibr/binary/proto/config_go_proto"
	"github.com/google/osv-scalibr/extractor/filesystem"
	"github.com/google/osv-scalibr/extractor/filesystem/language/dotnet/depsjson"
	"github.com/google/osv-scalibr/extractor/filesystem/language/golang/gobinary"
	"github.com/google/osv-scalibr/extractor/filesystem/language/java/archive"
	"github.com/google/osv-scalibr/extractor/filesystem/language/javascript/packagejson"
	"github.com/google/osv-scalibr/extractor/filesystem/language/php/composerlock"
	"github.com/google/osv-scalibr/extractor/filesystem/language/python/wheelegg"
	"github.com/google/osv-scalibr/extractor/filesystem/language/ruby/gemspec"
	"github.com/google/osv-scalibr/extractor/filesystem/language/rust/cargoauditable"
	"github.com/google/osv-scalibr/extractor/filesystem/os/apk"
	"github.com/google/osv-scalibr/extractor/filesystem/os/dpkg"
	"github.com/google/osv-scalibr/extractor/filesystem/os/rpm"
	scalibrfs "github.com/google/osv-scalibr/fs"
	"github.com/google/osv-scalibr/inventory"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// The largest files of each kind that are read. Texts are parsed in memory, where they take several times their size.
const (
	maxTextBytes     = 16 << 20
	maxDatabaseBytes = 512 << 20
	maxBinaryBytes   = 4 << 30
	// maxArchiveDepth bounds archives of Java within each other.
	maxArchiveDepth = 8
)

// fileReader is the part of osv-scalibr's extractors that a stream needs.
type fileReader interface {
	FileRequired(file filesystem.FileAPI) bool
	Extract(ctx context.Context, input *filesystem.ScanInput) (inventory.Inventory, error)
}

// extractor finds the packages of one type.
type extractor struct {
	fileReader
	packageType packages.Type
	maxBytes    int64
	// program says that it goes by a file's mode, and reads only machine code.
	program bool
}

// newExtractors returns all extractors, those for programs last.
func newExtractors() (all []extractor, err error) {
	// Extractors pass over large files in silence, so their own limit is out of reach.
	settings := &config.PluginConfig{MaxFileSizeBytes: 1 << 62, PluginSpecific: []*config.PluginSpecificConfig{
		{Config: &config.PluginSpecificConfig_Dpkg{Dpkg: &config.DpkgConfig{IncludeNotInstalled: true}}},
		{Config: &config.PluginSpecificConfig_JavaArchive{JavaArchive: &config.JavaArchiveConfig{
			MaxZipDepth: maxArchiveDepth, MaxOpenedBytes: maxBinaryBytes,
			HashJars: new(true), // Only then does it report the jars that it can't identify.
		}}},
	}}
	add := func(create func(*config.PluginConfig) (filesystem.Extractor, error), e extractor) {
		created, createErr := create(settings)
		e.fileReader = extended(created, e.packageType)
		all, err = append(all, e), errors.Join(err, createErr)
	}
	add(dpkg.New, extractor{packageType: packages.Deb, maxBytes: 2 * maxTextBytes})
	add(apk.New, extractor{packageType: packages.APK, maxBytes: 2 * maxTextBytes})
	add(rpm.New, extractor{packageType: packages.RPM, maxBytes: maxDatabaseBytes})
	add(archive.New, extractor{packageType: packages.Maven, maxBytes: maxBinaryBytes})
	add(wheelegg.New, extractor{packageType: packages.PyPI, maxBytes: maxBinaryBytes})
	add(packagejson.New, extractor{packageType: packages.NPM, maxBytes: maxTextBytes})
	add(gemspec.New, extractor{packageType: packages.Gem, maxBytes: maxTextBytes})
	add(depsjson.New, extractor{packageType: packages.NuGet, maxBytes: maxTextBytes})
	add(composerlock.New, extractor{packageType: packages.Composer, maxBytes: maxTextBytes})
	all = append(all, extractor{fileReader: runtimeReader{}, packageType: packages.Runtime, maxBytes: maxBinaryBytes})
	add(gobinary.New, extractor{packageType: packages.Go, maxBytes: maxBinaryBytes, program: true})
	add(cargoauditable.New, extractor{packageType: packages.Cargo, maxBytes: maxBinaryBytes, program: true})
	return all, err
}

// extended returns an extractor with what it lacks for the files that images have.
func extended(x filesystem.Extractor, packageType packages.Type) filesystem.Extractor {
	switch packageType {
	case packages.NPM:
		return lenientNPM{x}
	case packages.PyPI:
		return bundledPython{x}
	case packages.Composer:
		return installedComposer{x}
	default:
		return x
	}
}

// entry is a file in a layer. It implements filesystem.FileAPI.
type entry struct {
	path   string
	header *tar.Header
}

func (e entry) Path() string               { return e.path }
func (e entry) Stat() (fs.FileInfo, error) { return e.header.FileInfo(), nil }

// wanting returns the extractors that want a file, by its name and mode.
func (w *walker) wanting(e entry) (wanting []extractor) {
	var file filesystem.FileAPI = e
	for _, x := range w.extractors {
		if x.FileRequired(file) {
			wanting = append(wanting, x)
		}
	}
	return wanting
}

func (w *walker) regularFile(ctx context.Context, e entry, content io.Reader) error {
	if describesSystem(e.path) || listsFiles(e.path) {
		return w.systemFile(e, content)
	}
	if e.path == chiselManifest {
		return w.chiselFile(e, content)
	}
	head := w.head[:min(headBytes, e.header.Size)]
	if _, err := io.ReadFull(content, head); err != nil {
		return err
	}
	kind := kindOf(e, head)
	wanting := w.wanting(e)
	delete(w.files, e.path)
	if len(wanting) == 0 && kind == "" {
		return nil
	}
	if kind != packages.Program {
		wanting = slices.DeleteFunc(wanting, func(x extractor) bool { return x.program })
	}
	checksum := crc32.NewIEEE()
	content = io.TeeReader(io.MultiReader(bytes.NewReader(head), content), checksum)
	var err error
	if len(wanting) > 0 {
		err = w.wantedFile(ctx, e, wanting, content)
	} else {
		_, err = io.Copy(io.Discard, content)
	}
	switch file := w.files[e.path]; {
	case file == nil && kind == "":
		w.put(e.path, nil)
	case file == nil:
		w.put(e.path, &proto.ListedFile{Unidentified: kind, Checksum: checksum.Sum32()})
	case len(file.GetPackages()) == 0:
		file.Checksum = checksum.Sum32()
	}
	return err
}

// wantedFile hands a file to some extractors.
func (w *walker) wantedFile(ctx context.Context, e entry, wanting []extractor, content io.Reader) error {
	first := wanting[0]
	if e.header.Size > first.maxBytes {
		w.leaveOut(e.path, fmt.Sprintf("it has more than %d MiB", first.maxBytes>>20))
		return nil
	}
	// The extractors see an empty file system: a stream has no other files to offer.
	input := filesystem.ScanInput{FS: scalibrfs.DirFS(w.spool.empty()), Path: e.path, Info: e.header.FileInfo()}
	if first.packageType == packages.RPM {
		name, err := w.spool.keep(e.path, content, e.header.Size)
		if err != nil {
			return err
		}
		input.Root, input.Path = w.spool.dir, name
		w.owners.addRPM(e.path, w.spool.path(name))
		w.extract(ctx, e, wanting[:1], input, bytes.NewReader(nil))
		return nil
	}
	held, release, err := w.spool.hold(content, e.header.Size)
	if err != nil {
		return err
	}
	defer release()
	w.extract(ctx, e, wanting, input, held)
	if first.packageType == packages.NuGet && len(w.files[e.path].GetPackages()) > 0 {
		w.addAssemblies(e.path, io.NewSectionReader(held, 0, e.header.Size))
	}
	if first.packageType == packages.APK {
		return w.addFileList(e, io.NewSectionReader(held, 0, e.header.Size))
	}
	return nil
}

// errNoStatus leaves the layer examined, since some tools put other files beside those of the packages.
var errNoStatus = errors.New("it is no status of a package")

// extract notes what some extractors find in a file.
func (w *walker) extract(ctx context.Context, e entry, wanting []extractor, input filesystem.ScanInput, content io.ReaderAt) {
	file := &proto.ListedFile{}
	for _, x := range wanting {
		input.Reader = io.NewSectionReader(content, 0, e.header.Size)
		err := x.run(ctx, input, file)
		switch {
		case err != nil && (x.packageType.OfSystem() && !errors.Is(err, errNoStatus) || errors.Is(err, filesystem.ErrExtractorMemoryLimitExceeded)):
			w.leaveOut(e.path, err.Error())
			return
		case err != nil && !x.program: // Most programs are in other languages.
			file.Fault = clean(err.Error())
		}
	}
	file.Packages = sortPackages(file.GetPackages())
	if len(file.GetPackages()) > 0 || file.GetFault() != "" || file.GetUnidentified() != "" {
		w.put(e.path, file)
	}
}

// run adds what the extractor finds to a file.
func (x extractor) run(ctx context.Context, input filesystem.ScanInput, file *proto.ListedFile) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("the extractor for %s has failed: %v", x.packageType, cause)
		}
	}()
	found, err := x.Extract(ctx, &input)
	if err == nil && len(found.Packages) == 0 && input.Info.Size() > 0 && strings.HasPrefix(input.Path, "var/lib/dpkg/status.d/") {
		return errNoStatus // The extractor only logs it.
	}
	if x.packageType == packages.Maven {
		addJars(file, input, found.Packages)
		return err
	}
	for _, p := range found.Packages {
		if listed := listedPackage(x.packageType, p); listed != nil {
			file.Packages = append(file.Packages, listed)
		}
	}
	return err
}
