package unpack

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/atollregistry/atoll/proto"
)

// chiselManifest lists the packages and files of a chiseled Ubuntu, as lines of JSON that are compressed with zstd.
const chiselManifest = "var/lib/chisel/manifest.wall"

// chiseledType stands for deb in the stored lists of chiseled packages, and is read as that.
const chiseledType = "chiseled"

func (w *walker) chiselFile(e entry, content io.Reader) error {
	packed, err := io.ReadAll(io.LimitReader(content, maxTextBytes))
	if err != nil {
		return err
	}
	file, owners, err := parseChisel(packed)
	if err != nil {
		w.leaveOut(e.path, err.Error())
		return nil
	}
	w.put(e.path, file)
	w.owners.chiseled = owners
	return nil
}

// parseChisel returns the packages in a manifest, and the package of each path.
func parseChisel(packed []byte) (*proto.ListedFile, map[string]string, error) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(2*maxTextBytes))
	if err != nil {
		return nil, nil, err
	}
	defer decoder.Close()
	text, err := decoder.DecodeAll(packed, nil)
	if err != nil {
		return nil, nil, err
	}
	file := &proto.ListedFile{}
	owners := map[string]string{}
	for line := range bytes.Lines(bytes.TrimSpace(text)) {
		var row struct{ Kind, Name, Version, Arch, Slice, Path string }
		if err := json.Unmarshal(line, &row); err != nil {
			return nil, nil, err
		}
		switch row.Kind {
		case "package":
			listed := &proto.ListedPackage{Type: chiseledType, Name: clean(row.Name), Version: clean(row.Version), Architecture: clean(row.Arch)}
			file.Packages = append(file.Packages, listed)
		case "content":
			owners[row.Path], _, _ = strings.Cut(row.Slice, "_")
		}
	}
	file.Packages = sortPackages(file.GetPackages())
	return file, owners, nil
}
