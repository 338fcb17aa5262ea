// Package unpack reads a layer as a stream, and lists its packages with the extractors of osv-scalibr. Layers are untrusted, so it
// runs in a process of its own (Main), never in a node.
package unpack

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// limits bound what one layer may have.
type limits struct {
	unpackedBytes int64
	entries       int
	// packages counts each package in each of its files, and each file without any that is listed.
	packages int
	hidden   int
}

var defaultLimits = limits{unpackedBytes: 32 << 30, entries: 2_000_000, packages: 100_000, hidden: 250_000}

const (
	// maxWindowBytes is the largest window of zstd, that of its option --long.
	maxWindowBytes = 128 << 20
	// inputBytes is how much is read from the pipe at once.
	inputBytes = 256 << 10
	// maxPathBytes is what Linux allows.
	maxPathBytes = 4096

	whiteoutPrefix = ".wh."
	opaqueWhiteout = ".wh..wh..opq"
)

// refusal is a limit that a layer exceeds.
type refusal string

func (r refusal) Error() string { return string(r) }

// walker goes through one layer.
type walker struct {
	limits
	extractors []extractor
	spool      *spool
	owners     owners

	files  map[string]*proto.ListedFile
	hidden map[string]bool
	// assemblies are the files, and with a slash at the end the folders, that packages of .NET account for.
	assemblies map[string]bool
	// listed is what counts against limits.packages, and unidentified counts against limits.hidden.
	listed, unidentified int
	incomplete           string
	// head is for the first bytes of one file after the other.
	head [headBytes]byte
}

// read lists a layer's packages. If that can't be done because of the layer, the list has only the reason. An error is the machine's
// fault.
func read(ctx context.Context, layer io.Reader, spool *spool, bounds limits) (*proto.PackageList, error) {
	extractors, err := newExtractors()
	if err != nil {
		return nil, err
	}
	w := &walker{
		limits: bounds, extractors: extractors, spool: spool,
		files: map[string]*proto.ListedFile{}, hidden: map[string]bool{}, assemblies: map[string]bool{},
	}
	var refused refusal
	switch err := w.walk(ctx, layer); {
	case errors.Is(err, errSpool):
		return nil, err
	case errors.As(err, &refused):
		return &proto.PackageList{Incomplete: string(refused)}, nil
	case err != nil:
		return &proto.PackageList{Incomplete: clean("it is damaged, or no tar archive: " + err.Error())}, nil
	}
	w.identifyParts()
	w.owners.assign(w.files)
	list := &proto.PackageList{Hidden: slices.Sorted(maps.Keys(w.hidden)), Incomplete: w.incomplete}
	for _, name := range slices.Sorted(maps.Keys(w.files)) {
		list.Files = append(list.Files, w.files[name])
	}
	return list, nil
}

// decompress goes by the first bytes, as container runtimes do: media types are often wrong.
func decompress(layer io.Reader) (io.ReadCloser, error) {
	in := bufio.NewReaderSize(layer, inputBytes)
	switch head, _ := in.Peek(4); { // An error comes again.
	case bytes.HasPrefix(head, []byte{0x1f, 0x8b}):
		return gzip.NewReader(in)
	case bytes.Equal(head, []byte{0x28, 0xb5, 0x2f, 0xfd}), len(head) == 4 && head[0]>>4 == 5 && bytes.Equal(head[1:], []byte{0x2a, 0x4d, 0x18}):
		decoder, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindowBytes), zstd.WithDecoderLowmem(false))
		if err != nil {
			return nil, err
		}
		return decoder.IOReadCloser(), nil
	}
	return io.NopCloser(in), nil
}

func (w *walker) walk(ctx context.Context, layer io.Reader) error {
	plain, err := decompress(layer)
	if err != nil {
		return err
	}
	defer plain.Close()
	stream := &io.LimitedReader{R: plain, N: w.unpackedBytes}
	archive := tar.NewReader(stream)
	for entries := 1; ; entries++ {
		header, err := archive.Next()
		switch {
		case stream.N == 0 || err == nil && header.Size > stream.N:
			return refusal(fmt.Sprintf("it has more than %d MiB when it is unpacked", w.unpackedBytes>>20))
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case entries > w.entries:
			return refusal(fmt.Sprintf("it has more than %d entries", w.entries))
		}
		if err := w.entry(ctx, header, archive); err != nil {
			return err
		}
		switch {
		case w.listed > w.packages:
			return refusal(fmt.Sprintf("it has more than %d packages", w.packages))
		case len(w.hidden)+w.unidentified > w.limits.hidden:
			return refusal(fmt.Sprintf("it has more than %d whiteouts, links and programs", w.limits.hidden))
		}
	}
}

// pathOf returns where an entry goes, without a leading slash. Nothing is ever written there.
func pathOf(name string) string { return strings.ToValidUTF8(path.Clean("/" + name)[1:], "\uFFFD") }

func (w *walker) entry(ctx context.Context, header *tar.Header, content io.Reader) error {
	if len(header.Name) > maxPathBytes {
		return refusal(fmt.Sprintf("it has a path of more than %d bytes", maxPathBytes))
	}
	name := pathOf(header.Name)
	folder, base := path.Split(name)
	switch {
	case base == opaqueWhiteout:
		w.hidden[strings.TrimSuffix(folder, "/")] = true
	case strings.HasPrefix(base, whiteoutPrefix) && base != whiteoutPrefix:
		w.hidden[folder+base[len(whiteoutPrefix):]] = true
	case header.Typeflag == tar.TypeDir || header.Typeflag == tar.TypeXGlobalHeader || name == "":
	case header.Typeflag == tar.TypeLink:
		w.hardLink(entry{name, header}, pathOf(header.Linkname))
	case header.Typeflag == tar.TypeReg || header.Typeflag == tar.TypeGNUSparse || header.Typeflag == tar.TypeCont:
		return w.regularFile(ctx, entry{name, header}, content)
	default:
		w.put(name, nil)
	}
	return nil
}

// put notes what is at a path now; nil for nothing that has packages.
func (w *walker) put(name string, file *proto.ListedFile) {
	if file == nil {
		delete(w.files, name)
		w.hidden[name] = true
		return
	}
	file.Path = name
	w.files[name] = file
	w.unidentified += len(file.GetUnidentifiedJars())
	if len(file.GetPackages()) == 0 && file.GetUnidentified() != "" {
		w.unidentified++
	} else {
		w.listed += max(1, len(file.GetPackages()))
	}
}

// leaveOut notes a file without which the layer does not count as examined.
func (w *walker) leaveOut(name, why string) {
	w.put(name, &proto.ListedFile{Fault: clean(why)})
	if w.incomplete == "" {
		w.incomplete = clean(fmt.Sprintf("/%.120s was not read: %s", name, why))
	}
}

func (w *walker) hardLink(e entry, target string) {
	const unread = "it is a hard link to a file of another name"
	wanting := w.wanting(e)
	// The target was read as the link would be, and not only looked at for being executable.
	knownEmpty := w.hidden[target] && (len(wanting) == 0 || wanting[0].FileRequired(entry{target, e.header}))
	// Most programs have no packages, and neither have most files with the name of a runtime.
	mayBeEmpty := len(wanting) == 0 || wanting[0].program || wanting[0].packageType == packages.Runtime
	switch original := w.files[target]; {
	case len(wanting) == 0 && !describesSystem(e.path) && original.GetUnidentified() == "":
		w.put(e.path, nil)
	case original.GetUnidentified() == packages.Archive && !mayBeEmpty: // The target was not opened.
		w.put(e.path, &proto.ListedFile{Fault: unread})
	case original != nil:
		w.put(e.path, pb.CloneOf(original))
	case knownEmpty || len(wanting) > 0 && mayBeEmpty:
		w.put(e.path, nil)
	case len(wanting) > 0 && wanting[0].packageType.OfSystem():
		w.leaveOut(e.path, unread)
	default:
		w.put(e.path, cmp.Or(installedByPNPM(e.path), &proto.ListedFile{Fault: unread}))
	}
}
