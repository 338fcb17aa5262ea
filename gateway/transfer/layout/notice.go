package layout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/proto"
)

// noticeAnnotation has an ExportNotice in index.json, as JSON.
const noticeAnnotation = "io.github.atollregistry.export"

// ExportNotice is what an export says beside its images.
type ExportNotice struct {
	Time      time.Time    `json:"time" doc:"When the export began, by the cluster's clock."`
	Bans      []CarriedBan `json:"bans,omitempty"`
	Withdrawn []string     `json:"withdrawn,omitempty" doc:"The images that their upstream has withdrawn, as REPOSITORY@DIGEST."`
	Private   []string     `json:"private,omitempty" doc:"The exported repositories that are in private projects."`
}

// CarriedBan is a ban that concerns an export.
type CarriedBan struct {
	ID           string    `json:"id"`
	Digest       string    `json:"digest"`
	Repositories []string  `json:"repositories" doc:"The exported repositories that it concerns."`
	Everywhere   bool      `json:"everywhere,omitempty" doc:"It is for all repositories."`
	Reason       string    `json:"reason"`
	Until        time.Time `json:"until,omitzero"`
	BanReach
}

// BanReach is what a ban is about beside its digest.
type BanReach struct {
	Parts  []string   `json:"parts,omitempty" maxItems:"256" doc:"The manifests that the digest lists."`
	Layers [][]string `json:"layers,omitempty" maxItems:"32" doc:"An image that has all layers of one of these lists is banned too."`
}

// Derived returns the layers as a ruling has them.
func (r BanReach) Derived() (sets []*proto.LayerSet) {
	for _, layers := range r.Layers {
		sets = append(sets, &proto.LayerSet{Layers: layers})
	}
	return sets
}

// Add adds the notice of another repository.
func (n *ExportNotice) Add(other *ExportNotice) {
	n.Time = cmp.Or(n.Time, other.Time)
	n.Withdrawn = append(n.Withdrawn, other.Withdrawn...)
	n.Private = append(n.Private, other.Private...)
	for _, ban := range other.Bans {
		if at := slices.IndexFunc(n.Bans, func(known CarriedBan) bool { return known.ID == ban.ID }); at >= 0 {
			n.Bans[at].Repositories = append(n.Bans[at].Repositories, ban.Repositories...)
		} else {
			n.Bans = append(n.Bans, ban)
		}
	}
}

// Notice returns what the export says. Its time is zero for the layouts of other programs and of earlier releases.
func (r *Reader) Notice() ExportNotice { return r.notice }

// IsPrivate implements transfer.Projects.
func (r *Reader) IsPrivate(_ context.Context, repository string) (bool, error) {
	return slices.Contains(r.notice.Private, repository), nil
}

// readNotice merges the notices of several layouts. They count as old as the oldest.
func (r *Reader) readNotice(dir string, index v1.Index) error {
	var notice ExportNotice
	if err := json.Unmarshal([]byte(cmp.Or(index.Annotations[noticeAnnotation], "{}")), &notice); err != nil {
		return fmt.Errorf("its time and bans can't be read: %w", err)
	}
	for _, ban := range notice.Bans { // All images of a repository may be banned.
		for _, repository := range ban.Repositories {
			r.add(repository, dir)
		}
	}
	if r.notice.Add(&notice); !notice.Time.IsZero() && notice.Time.Before(r.notice.Time) {
		r.notice.Time = notice.Time
	}
	return nil
}

// annotate adds the notice to the index, with only those withdrawn images that were written.
func (w *Writer) annotate(index *v1.Index) error {
	if w.Notice.Time.IsZero() {
		return nil
	}
	w.Notice.Withdrawn = slices.DeleteFunc(w.Notice.Withdrawn, func(image string) bool {
		repository, digest, _ := strings.Cut(image, "@")
		return w.names[name{repository, digest}] == ""
	})
	encoded, err := json.Marshal(w.Notice)
	index.Annotations = map[string]string{noticeAnnotation: string(encoded)}
	return err
}
