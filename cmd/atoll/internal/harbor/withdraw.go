package harbor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/direct"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/transfer"
	"github.com/atollregistry/atoll/gateway/transfer/live"
)

// Withdrawn is a tag or a manifest that came from Harbor, and that Harbor no longer has.
type Withdrawn struct {
	// Name is the one in the cluster.
	Name    string `json:"name"`
	Removed bool   `json:"removed"`
	// Fault says why it could not be removed.
	Fault string `json:"fault,omitempty"`

	repository string
	item       item
}

// Withdrawn returns what Harbor has deleted in some of its repositories, and how many tags and manifests these have from it.
// It returns nothing unless all of them could be listed.
func (s *Images) Withdrawn(ctx context.Context, cluster Cluster, wanted func(repository string) bool) (found []Withdrawn, imported int, _ error) {
	if !s.admin {
		return nil, 0, fmt.Errorf("%s may not see all of Harbor: log in as a system administrator", s.client.user)
	}
	names, err := s.pairedNames(ctx, cluster)
	if err != nil {
		return nil, 0, err
	}
	for _, name := range sortedKeys(names) {
		if !wanted(name) {
			continue
		}
		p, err := s.pair(ctx, cluster, name)
		if err != nil {
			return nil, 0, fmt.Errorf("%s: %w", name, err)
		}
		imported += p.imported()
		for _, gone := range p.withdrawn {
			if names[name] {
				found = append(found, Withdrawn{Name: gone.in(cluster.Prefix + name), repository: cluster.Prefix + name, item: gone})
			} else {
				s.tell(gone.in(name) + " " + ofAnotherSource)
			}
		}
	}
	return found, imported, nil
}

const ofAnotherSource = "is not in this Harbor, and stays, since another one has the same project"

// Remove moves what is withdrawn to the cluster's history, and notes the result in each entry.
func (c Cluster) Remove(ctx context.Context, withdrawn []Withdrawn) error {
	settings, err := c.settings(ctx)
	if err != nil {
		return err
	}
	if len(withdrawn) > 0 && isZeroTime(settings["retention.history"]) {
		return errors.New("the cluster keeps no history, so nothing was removed: run 'atoll cluster settings set retention.history 7d' first")
	}
	registry, release, err := direct.Cluster(ctx, c.Data)
	if err != nil {
		return err
	}
	defer release()
	faults := 0
	// A manifest takes its tags along, so it stays if one of them could not be removed.
	held := map[string]string{}
	for i := range withdrawn {
		w := &withdrawn[i]
		manifest := item{digest: w.item.digest}.in(w.repository)
		if held[manifest] != "" && w.item.tag == "" {
			w.Fault = "it still has the tag " + held[manifest]
		} else if err := c.remove(ctx, registry, w.repository, w.item); err != nil {
			w.Fault = err.Error()
			held[manifest] = w.item.tag
		}
		if w.Removed = w.Fault == ""; !w.Removed {
			faults++
		}
	}
	if faults > 0 {
		return fmt.Errorf("%d of the tags and manifests that Harbor has deleted could not be removed: fix the causes, and import again", faults)
	}
	return nil
}

// remove goes by the registry protocol, which takes no platforms along that Harbor may still have.
func (c Cluster) remove(ctx context.Context, registry *live.Registry, repository string, gone item) error {
	if gone.tag == "" {
		image, err := cli.Do(ctx, c.Data, contents.GetImage, contents.GetImageInput{Repository: repository, Reference: gone.digest})
		if err != nil && !isNotFound(err) {
			return err
		}
		if err == nil && image.Index != "" {
			return fmt.Errorf("the index %s lists it, and would break without it", image.Index)
		}
	}
	err := registry.DeleteTag(ctx, repository, cmp.Or(gone.tag, gone.digest), gone.digest)
	if isNotFound(err) || errors.Is(err, transfer.ErrMissing) {
		return nil
	}
	return err
}

func isNotFound(err error) bool {
	return api.StatusOf(err) == http.StatusNotFound
}

// settings returns the values that are in force.
func (c Cluster) settings(ctx context.Context) (map[string]string, error) {
	list, err := cli.Do(ctx, c.Data, cluster.ListSettings, api.None{})
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, setting := range list.Items {
		values[setting.Name] = setting.Value
	}
	return values, nil
}

func isZeroTime(setting string) bool { return strings.TrimRight(setting, "sd") == "0" }
