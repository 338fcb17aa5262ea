package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
)

// addArchive adds one that unpacks into a folder of its own name.
func (r *release) addArchive(system, arch string, program []byte, common tree) {
	folder, files := r.name(system+"_"+arch), tree{}
	for name, content := range common {
		files[folder+"/"+name] = content
	}
	if system == "windows" {
		r.made[folder+".zip"] = r.zip(files.with(folder+"/atoll.exe", program))
	} else {
		r.made[folder+".tar.gz"] = r.compress(r.tar(files.with(folder+"/atoll", program)))
	}
}

// tar returns an archive of folders, and of files, which belong to root.
func (r *release) tar(files tree, folders ...tar.Header) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, folder := range folders {
		folder.Typeflag, folder.ModTime = tar.TypeDir, r.time
		inMemory(w.WriteHeader(&folder))
	}
	for name, content := range files.sorted() {
		inMemory(w.WriteHeader(&tar.Header{Name: name, Mode: int64(mode(name)), Size: int64(len(content)), ModTime: r.time}))
		_, err := w.Write(content)
		inMemory(err)
	}
	inMemory(w.Close())
	return archive.Bytes()
}

func (r *release) zip(files tree) []byte {
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	for name, content := range files.sorted() {
		header := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: r.time}
		header.SetMode(mode(name))
		file, err := w.CreateHeader(header)
		inMemory(err)
		_, err = file.Write(content)
		inMemory(err)
	}
	inMemory(w.Close())
	return archive.Bytes()
}

func (r *release) compress(content []byte) []byte {
	var compressed bytes.Buffer
	w, err := gzip.NewWriterLevel(&compressed, r.gzipLevel)
	inMemory(err)
	_, err = w.Write(content)
	inMemory(err)
	inMemory(w.Close())
	return compressed.Bytes()
}

// inMemory takes the error of encoding into memory, which only a mistake in this program causes.
func inMemory(err error) {
	if err != nil {
		panic(err)
	}
}
