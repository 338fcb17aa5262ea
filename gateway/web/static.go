package web

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/docs"
)

//go:embed static styles
var embedded embed.FS

// styleSheet is all styles as one file, so that a page needs one request for them.
var styleSheet = contentOf("styles")

// staticVersion names the content of all files of the pages together.
var staticVersion = func() string {
	sum := sha256.Sum256(contentOf("."))
	return hex.EncodeToString(sum[:8])
}()

// contentOf joins the embedded files below a folder, in the order of their names.
func contentOf(folder string) (all []byte) {
	err := fs.WalkDir(embedded, folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := embedded.ReadFile(path)
		all = append(all, content...)
		return err
	})
	if err != nil {
		panic(err) // the files are part of the program
	}
	return all
}

// fileAddress is where pages find a file. A browser keeps what it has from there.
func fileAddress(name string) string { return "static/" + name + "?version=" + staticVersion }

func serveStatic(w http.ResponseWriter, r *http.Request) {
	if picture, inManual := strings.CutPrefix(r.URL.Path, Prefix+"static/manual/"); inManual {
		http.ServeFileFS(w, r, docs.Files, picture)
		return
	}
	w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	if r.URL.Query().Get("version") != staticVersion { // a page of a node that runs another release
		w.Header().Set("Cache-Control", "no-cache")
	}
	w.Header().Set("Etag", `"`+staticVersion+`"`)
	if r.URL.Path == Prefix+"static/style.css" {
		http.ServeContent(w, r, "style.css", time.Time{}, bytes.NewReader(styleSheet))
		return
	}
	http.StripPrefix(Prefix, http.FileServerFS(embedded)).ServeHTTP(w, r)
}
