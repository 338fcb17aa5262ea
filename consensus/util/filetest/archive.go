package filetest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"strings"
)

// Tar returns an archive of files, given as pairs of a name and its content. The content "-> TARGET" makes a symbolic
// link, and "=> TARGET" a hard one. Files in a folder named bin are executable.
func Tar(pairs ...string) []byte {
	archive, err := TryTar(pairs...)
	if err != nil {
		panic(err)
	}
	return archive
}

// TryTar is Tar for names that an archive may be unable to hold.
func TryTar(pairs ...string) ([]byte, error) {
	var archive bytes.Buffer // Writing to it can't fail.
	writer := tar.NewWriter(&archive)
	for i := 0; i < len(pairs); i += 2 {
		header, content := &tar.Header{Name: pairs[i], Mode: 0o644}, pairs[i+1]
		switch {
		case strings.HasPrefix(content, "-> "):
			header.Typeflag, header.Linkname, content = tar.TypeSymlink, content[3:], ""
		case strings.HasPrefix(content, "=> "):
			header.Typeflag, header.Linkname, content = tar.TypeLink, content[3:], ""
		}
		header.Size = int64(len(content))
		if strings.Contains(header.Name, "bin/") {
			header.Mode = 0o755
		}
		if err := writer.WriteHeader(header); err != nil {
			return nil, err
		}
		_, _ = io.WriteString(writer, content) // It has the size of its header.
	}
	err := writer.Close()
	return archive.Bytes(), err
}

// Gzip returns the compressed form of content.
func Gzip(content []byte) []byte {
	var packed bytes.Buffer // Writing to it can't fail.
	writer := gzip.NewWriter(&packed)
	_, _ = writer.Write(content)
	_ = writer.Close()
	return packed.Bytes()
}
