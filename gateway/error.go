package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/gateway/api/errcode"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/attachment"
)

// entries returns the errors of the response body: one, or one for each blob or manifest that a manifest lacks.
func (x *exchange) entries(row errcode.Reply, err error) []errcode.Entry {
	if missing, ok := errors.AsType[*metadata.ReferenceUnknownError](err); ok {
		row.Message = cmp.Or(missing.Reason, row.Message)
		var entries []errcode.Entry
		for _, digest := range missing.Digests {
			entries = append(entries, errcode.Entry{Code: row.Code, Message: row.Message, Detail: map[string]string{"digest": digest}})
		}
		if len(entries) > 0 {
			return entries
		}
	}
	entry := errcode.Entry{Code: row.Code, Message: row.Message}
	var told *refusal.Refusal
	var found *metadata.PreconditionError
	var immutable *metadata.TagImmutableError
	limited, isLimited := errors.AsType[*metadata.LimitError](err)
	switch {
	case isLimited:
		entry.Message = limited.Error()
	case errors.Is(err, metadata.ErrTooManyUploads):
		entry.Message = fmt.Sprintf("this account has %d uploads in progress, the maximum: finish or cancel some, try again later, "+
			"or ask an operator to raise limits.uploads-per-account", x.uploadLimit)
	case errors.As(err, &found):
		detail := map[string]string{"digest": found.Digest} // empty if there is none
		if found.Tag != "" {
			detail["tag"] = found.Tag
		}
		entry.Detail = detail
	case errors.As(err, &immutable) && immutable.Tag == "":
		entry.Message = "this is attached to an immutable image in another project, so it can't be deleted or replaced until an operator changes the policy"
	case errors.As(err, &immutable):
		entry.Message, entry.Detail = x.explainImmutable(immutable.Tag), map[string]string{"tag": immutable.Tag}
	case errors.As(err, &told):
		entry.Message, entry.Detail = told.Message, errcode.ClipDetail(told.Detail)
	case row.Status == http.StatusInternalServerError:
		entry.Detail = map[string]string{"requestId": x.id}
	case row.Status == http.StatusNotFound && x.repository != "":
		detail := map[string]string{"name": x.repository}
		if x.reference != "" {
			detail["reference"] = x.reference
		}
		entry.Detail = errcode.ClipDetail(detail)
	}
	return []errcode.Entry{entry}
}

// explainImmutable explains the refusal of a change to an immutable tag.
func (x *exchange) explainImmutable(tag string) string {
	if tag == "" {
		return "this is attached to an immutable image in another project: it stays until an operator changes the policy"
	}
	if x.r.Method == http.MethodDelete {
		until := "an operator changes the policy"
		if x.usage != nil && x.usage.LocalPolicy().ImmutableByProjectOnly(x.repository, tag) {
			until = "an owner of the project changes its rules"
		}
		return fmt.Sprintf("tag %s is immutable: neither it nor the content it refers to can be deleted until %s; "+
			"that includes the signatures of its image", tag, until)
	}
	if attachment.NamedAfter(x.reference) != "" && (x.reference != tag || strings.Contains(tag, ".")) {
		return fmt.Sprintf("tag %s is immutable, so the signatures and attestations of its image can only be added to: push a list that has the present ones too", tag)
	}
	return fmt.Sprintf("tag %s is immutable: push under another tag", tag)
}

// replyError writes an error as the response. Nothing of a response may have been written before.
func (x *exchange) replyError(err error) error {
	row := errcode.Find(err)
	header := x.w.Header()
	for _, name := range representationHeaders {
		header.Del(name)
	}
	if row.Status == http.StatusUnauthorized {
		header.Set("Cache-Control", "no-store")
	}
	if told, ok := errors.AsType[*refusal.Refusal](err); ok && told.RetryAfter > 0 {
		row.RetryAfter = told.RetryAfter
	}
	if row.RetryAfter > 0 {
		header.Set("Retry-After", strconv.Itoa(row.RetryAfter))
	}
	return x.replyJSON(row.Status, "application/json", &errcode.Body{Errors: x.entries(row, err)})
}

// representationHeaders describe content that the handler meant to send before it failed.
var representationHeaders = []string{
	"Accept-Ranges", "Cache-Control", "Content-Length", "Content-Type", "Docker-Content-Digest", "Etag", "Last-Modified",
}
