package operator

import (
	"context"
	"net/http"
	"net/http/pprof"

	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// Handler serves the operator's socket: the registry with its API, and the routes that only the socket has. Those
// bypass all permissions or expose memory, so they require access to the data folder.
func (o *Operations) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/v2/", access.MarkRestores(o.Registry))
	mux.Handle("/api/", o.Registry)

	mux.HandleFunc("POST /verify", o.serveVerify)
	mux.HandleFunc("GET /backup", o.serveBackup)
	if o.BackupFacts != nil {
		mux.Handle("GET /backup/facts", o.BackupFacts)
	}
	mux.HandleFunc("GET /blobs/{digest}", o.serveBlob)
	mux.HandleFunc("POST /access", answerTo(o.RestoreAccess))
	mux.HandleFunc("POST /restore/awaited", answerTo(o.Awaited))
	mux.HandleFunc("POST /restore/import", answerTo(func(ctx context.Context, part access.ImportedPart) (struct{}, error) {
		return struct{}{}, o.Import(ctx, part)
	}))
	mux.HandleFunc("POST /restore", answerTo(func(ctx context.Context, note access.RestoreNote) (struct{}, error) {
		return struct{}{}, o.NoteRestore(ctx, note)
	}))
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

// answerTo serves an operation whose argument is the request's body.
func answerTo[Q, A any](operation func(ctx context.Context, question Q) (A, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var question Q
		if err := socket.Read(w, r, &question); err != nil {
			socket.Answer(w, nil, err)
			return
		}
		result, err := operation(r.Context(), question)
		socket.Answer(w, result, err)
	}
}
