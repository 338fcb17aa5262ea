package harbor

import (
	"context"
	"fmt"

	"github.com/atollregistry/atoll/gateway/transfer"
)

// Kinds of differences.
const (
	kindUnread        = "unread"
	kindTag           = "tag"
	kindDigest        = "digest"
	kindAttachment    = "attachment"
	kindAccess        = "access"
	kindConfiguration = "configuration"
	kindGate          = "gate"
	kindRetention     = "retention"
)

// Remedies that many differences have.
const (
	applyAgain  = "print the file again, and run 'atoll cluster apply --sync' with it"
	importAgain = "run the import with --images --sync, and mend what it reports as failed"
)

// Difference is something that would change for clients if the name moved now.
type Difference struct {
	Kind   string `json:"kind"`
	About  string `json:"about"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
}

// Comparison says whether a cluster can take Harbor's place.
type Comparison struct {
	Agree       bool         `json:"agree"`
	Differences []Difference `json:"differences"`
	// Notes name what the cluster has or keeps in addition, and what could not be compared.
	Notes []Note `json:"notes"`
	// These count what Harbor has.
	Projects  int `json:"projects"`
	Tags      int `json:"tags"`
	Manifests int `json:"manifests"`
}

// comparer makes a Comparison.
type comparer struct {
	Comparison
	cluster Cluster
	images  *Images
	wanted  *translation
	actual  *configuration
}

// Compare reads both sites, and changes neither. storage may be nil.
func (c *Client) Compare(ctx context.Context, cluster Cluster, options Options, storage transfer.Files) (_ *Comparison, err error) {
	k := &comparer{Differences: []Difference{}, Notes: []Note{}, cluster: cluster}
	if k.actual, err = cluster.configuration(ctx); err != nil {
		return nil, err
	}
	if k.wanted, err = c.translate(ctx, options); err != nil {
		return nil, err
	}
	if k.wanted.file.Incomplete {
		k.differ(kindUnread, "Harbor", "log in as a system administrator; the printed file says what is missing", "it has not shown all of its configuration")
		return &k.Comparison, nil
	}
	if k.images, err = c.Images(ctx, storage, func(note string) { k.note("Harbor", "%s", note) }); err != nil {
		return nil, err
	}
	k.Notes = append(k.Notes, k.wanted.cautions...)
	k.Projects = len(k.wanted.file.Projects)
	k.Differences = append(k.Differences, k.wanted.losses...)
	steps := []func(context.Context) error{
		k.compareSources, k.compareLeftOut, k.compareConfiguration, k.compareLogins, k.compareGates, k.compareRetention, k.compareImages,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	k.Agree = len(k.Differences) == 0
	return &k.Comparison, nil
}

func (k *comparer) differ(kind, about, remedy, format string, args ...any) {
	k.Differences = append(k.Differences, Difference{kind, oneLine(about), oneLine(fmt.Sprintf(format, args...)), remedy})
}

func (k *comparer) note(about, format string, args ...any) {
	k.Notes = append(k.Notes, Note{oneLine(about), oneLine(fmt.Sprintf(format, args...))})
}
