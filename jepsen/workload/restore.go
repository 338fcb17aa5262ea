package workload

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/atollregistry/atoll/jepsen/history"
	"github.com/atollregistry/atoll/jepsen/model"
	"github.com/atollregistry/atoll/jepsen/registry"
)

// kindRestore brings something back from the cluster's history.
const kindRestore = "restore"

func apiPath(route string, query url.Values) string { return "/api/v1" + route + "?" + query.Encode() }

// askAPI reads from the API, and says whether it was answered. It is no part of the history.
func (s *Session) askAPI(ctx context.Context, route string, query url.Values, into any) bool {
	reply, err := s.Do(ctx, &history.Op{}, http.MethodGet, apiPath(route, query), nil)
	return err == nil && reply.Status == http.StatusOK && json.Unmarshal(reply.Body, into) == nil
}

// restore points a tag at an image of the cluster's history; without a tag, it brings back the image alone.
func (s *Session) restore(ctx context.Context, op *history.Op, repository, tag, digest string) {
	route, query := "/image/restore", url.Values{"repository": {repository}, "digest": {digest}}
	if tag != "" {
		route, query["tag"] = "/tag/restore", []string{tag}
	}
	reply, err := s.Do(ctx, op, http.MethodPost, apiPath(route, query), nil)
	if op.Outcome = registry.OutcomeOfWrite(reply, err); op.Outcome == history.OK {
		op.Output = model.Done
	}
}

// restore puts back what the tag's history says that it was before its last change, and returns that. Without a history
// it reads the tag.
func (w *register) restore(ctx context.Context, s *Session, op *history.Op) string {
	var changes struct{ Items []struct{ Previous string } }
	query := url.Values{"repository": {w.repository.name}, "tag": {op.Key}}
	if !s.askAPI(ctx, "/tag/history", query, &changes) || len(changes.Items) == 0 || changes.Items[0].Previous == "" {
		return w.read(ctx, s, op, http.MethodGet)
	}
	op.Kind, op.Input = model.Put, changes.Items[0].Previous
	if s.restore(ctx, op, w.repository.name, op.Key, op.Input); op.Status == http.StatusNotFound {
		w.found.add(Lost, "%s was %s, which nobody has deleted and %s can't restore at %s: %s", op.Key, op.Input, op.Node, seconds(op.Return), op.Error)
	}
	return op.Input
}

// restore brings back an image that may have been deleted, and reads it.
func (w *collect) restore(ctx context.Context, s *Session) {
	img, ok := w.choose(s)
	if !ok {
		return
	}
	op, unknown := history.Op{Kind: kindRestore, Key: keyOf(img)}, 0
	if s.restore(ctx, &op, img.Repository, "", img.Digest); op.Outcome == history.Unknown {
		unknown = 1
	}
	s.History.Add(op)
	w.wrote(op.Key, unknown, false)
	w.read(ctx, s, img, img.Digest)
}
