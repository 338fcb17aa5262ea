package contents

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/artifact"
)

// DescriptionChange says what to write about a repository.
type DescriptionChange struct {
	Description *string `json:"description,omitempty" doc:"One line of at most 256 bytes. If it is empty, the main image's description counts again. If it is absent, it stays."`
	Readme      *string `json:"readme,omitempty" doc:"Markdown of at most 64 KiB. If it is empty, the main image's README counts again. If it is absent, it stays."`
}

// Readme is the longer text about a repository.
type Readme struct {
	Text    string     `json:"text" doc:"Markdown. Empty if there is none."`
	Tag     string     `json:"tag,omitempty" doc:"The tag whose image has it, unless it was set by hand."`
	By      string     `json:"by,omitempty" doc:"Who last changed the description or the README, if this was set by hand."`
	Updated *time.Time `json:"updated,omitempty" doc:"When that was."`
	Problem string     `json:"problem,omitempty" doc:"Why the image's README may be missing or incomplete, for people."`
}

// DescribeRepositoryInput is the input of DescribeRepository.
type DescribeRepositoryInput struct {
	Repository string `query:"repository" required:"true" maxLength:"255" doc:"The repository's name." example:"team/app"`
	Body       DescriptionChange
}

func (c *Contents) describeRepository(ctx context.Context, in *DescribeRepositoryInput) (*RepositoryDetails, error) {
	var changed []string
	if in.Body.Description != nil {
		*in.Body.Description, changed = strings.TrimSpace(*in.Body.Description), append(changed, "description")
	}
	if in.Body.Readme != nil {
		if changed = append(changed, "readme"); strings.TrimSpace(*in.Body.Readme) == "" {
			*in.Body.Readme = ""
		}
	}
	what := &audit.AuditRecord{Request: http.MethodPatch, Repository: in.Repository, Object: "repository", Change: strings.Join(changed, ", ")}
	if len(changed) == 0 {
		return nil, c.record(ctx, what, api.Invalid("nothing was changed: send a description, a readme, or both"))
	}
	if err := c.store.AwaitChanges(ctx, in.Repository, 1); err != nil {
		return nil, err
	}
	err := c.record(ctx, what, c.store.DescribeRepository(ctx, in.Repository, in.Body.Description, in.Body.Readme))
	if err != nil {
		return nil, err
	}
	return c.repository(ctx, in.Repository)
}

func (c *Contents) getReadme(ctx context.Context, in *InRepository) (*Readme, error) {
	written, err := c.store.Description(ctx, in.Repository)
	if err != nil || written.GetReadme() != "" {
		return &Readme{Text: written.GetReadme(), By: written.GetAccount(), Updated: api.OptionalTime(written.GetUpdatedUnixMs())}, err
	}
	main, err := c.mainImage(ctx, in.Repository)
	if err != nil || main.Tag == "" {
		return &Readme{}, err
	}
	readme := &Readme{}
	if kind := main.Kind(); kind != artifact.Image && !kind.IsAuxiliary() {
		if err := c.readPackedReadme(ctx, in.Repository, main.Tag, readme); err != nil {
			return nil, err
		}
	}
	if main.SaysMoreThanALine() {
		readme.Text = cmp.Or(readme.Text, main.Description())
	}
	if *readme != (Readme{}) {
		readme.Tag = main.Tag
	}
	return readme, nil
}

// readPackedReadme takes the README from the files of a chart or another artifact.
func (c *Contents) readPackedReadme(ctx context.Context, repository, tag string, into *Readme) error {
	end, err := c.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer end()
	image, err := c.image(ctx, repository, tag)
	if errors.Is(err, errManyValues) {
		into.Problem = err.Error()
		return nil
	}
	if err != nil || isIndex(image.MediaType) {
		return err
	}
	packed, err := c.newReader(repository).artifact(ctx, image, "")
	if err == nil {
		into.Text, into.Problem = packed.Readme, cmp.Or(packed.Problems...)
	}
	return err
}

// mainImage returns none while a cluster that was upgraded does not know its newest tags.
func (c *Contents) mainImage(ctx context.Context, repository string) (metadata.MainImage, error) {
	main, err := c.store.MainImage(ctx, repository)
	if errors.Is(err, metadata.ErrTagsUnsorted) {
		return metadata.MainImage{}, nil
	}
	return main, err
}
