package contents

import (
	"context"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
)

// countedTags is how many tags of a repository are counted: enough to tell small ones from large ones, and little work for a page of
// them.
const countedTags = 100

// Repository is one of the registry's.
type Repository struct {
	Name string `json:"name"`
	// Tags counts them, up to 100.
	Tags     int  `json:"tags" doc:"How many tags it has, counted up to 100."`
	MoreTags bool `json:"more_tags" doc:"There are more tags than were counted."`
	// Created is when it got its first blob.
	Created *time.Time `json:"created,omitempty"`
	// Pushed is when a tag was pushed last.
	Pushed *time.Time `json:"pushed,omitempty" doc:"When a tag was pushed last."`

	Kind        string `json:"kind,omitempty" doc:"That of its main image, such as image, chart or model. The main image is that of the tag latest, or else of the newest tag."`
	Description string `json:"description,omitempty" doc:"The one that was set by hand, or else that of its main image."`
	Visibility  string `json:"visibility,omitempty" doc:"public if anonymous clients may pull, internal if all users may, or else private. Absent where nobody logs in."`
	Bytes       uint64 `json:"bytes" doc:"Its size without history, with each blob counted once."`
	Pulls       uint64 `json:"pulls"`
}

// RepositoryDetails is a repository with what the caller may do there.
type RepositoryDetails struct {
	Repository
	Rights  []string `json:"rights" doc:"What you may do there: pull, push, delete, admin."`
	Project string   `json:"project,omitempty" doc:"The project that it belongs to."`

	MainTag        string `json:"main_tag,omitempty" doc:"The tag of its main image."`
	OwnDescription string `json:"own_description,omitempty" doc:"The description that was set by hand."`
}

// repositoryOrders are the orders of repositories by their names in the API.
var repositoryOrders = map[string]metadata.RepositoryOrder{"name": metadata.ByName, newestFirst: metadata.ByLastPush, "size": metadata.BySize, "pulls": metadata.ByPulls}

var errTooManyRepositories = &api.Error{
	Status: http.StatusUnprocessableEntity, Code: "too_many", Message: "there are too many repositories to filter them in this order: sort them by name, or choose a project",
}

// ListRepositoriesInput is the input of ListRepositories.
type ListRepositoriesInput struct {
	api.Page
	Search     string `query:"search" maxLength:"255" doc:"A part of the name."`
	Text       string `query:"text" maxLength:"512" doc:"A part of the name or of the description."`
	Project    string `query:"project" maxLength:"255" doc:"Only those whose names have this first element."`
	Kind       string `query:"kind" enum:"image,chart,model,sbom,files,signature,attestation,build-cache,lazy-index" doc:"Only those whose main image is of this kind."`
	Visibility string `query:"visibility" enum:"public,internal,private"`
	Order      string `query:"order" enum:"name,newest,size,pulls" default:"name" doc:"By name, or first those that were pushed last, are largest, or were pulled most."`
}

func (c *Contents) listRepositories(ctx context.Context, in *ListRepositoriesInput) (list api.List[Repository], err error) {
	query := metadata.RepositoryQuery{Text: in.Text, Kind: in.Kind, Order: repositoryOrders[in.Order], After: in.After, Limit: in.Limit}
	if query.Order != metadata.ByName {
		place, err := base64.RawURLEncoding.DecodeString(in.After)
		if err != nil {
			return list, api.Invalid("with order=%s, after must be next of the previous page", in.Order)
		}
		query.After = string(place)
	}
	if query.Among, err = c.readableNames(ctx, in.Project); err != nil {
		return list, err
	}
	query.Among = c.api.WithVisibility(namesWith(query.Among, in.Search), in.Visibility)
	page, err := c.store.FindRepositories(ctx, query)
	switch {
	case err != nil:
		return list, err
	case query.Order == metadata.ByName:
		list.Next = page.Next
	case page.CutShort:
		return list, errTooManyRepositories
	default:
		list.Next = base64.RawURLEncoding.EncodeToString([]byte(page.Next))
	}
	list.Items, err = c.repositories(ctx, page.Names)
	return list, err
}

// readableNames returns the sorted names of the repositories that the caller may pull from: of a project, or without one of all.
func (c *Contents) readableNames(ctx context.Context, project string) ([]string, error) {
	names, err := c.store.RepositoryNames(ctx)
	if project != "" {
		names = namesIn(names, project)
	}
	return c.api.Readable(ctx, names), err
}

// namesIn returns those of the sorted names that have a first element.
func namesIn(names []string, first string) []string {
	from, _ := slices.BinarySearch(names, first+"/")
	to, _ := slices.BinarySearch(names, first+"0") // the character after the slash
	if _, found := slices.BinarySearch(names, first); found {
		return slices.Concat([]string{first}, names[from:to])
	}
	return names[from:to]
}

// namesWith returns the names that have a text in them.
func namesWith(names []string, text string) (with []string) {
	if text == "" {
		return names
	}
	text = strings.ToLower(text) // as all names are
	for _, name := range names {
		if strings.Contains(name, text) {
			with = append(with, name)
		}
	}
	return with
}

// repositories describes those of some names that exist. It never returns nil without an error.
func (c *Contents) repositories(ctx context.Context, names []string) ([]Repository, error) {
	infos, err := c.store.RepositoryInfos(ctx, names, countedTags)
	if err != nil {
		return nil, err
	}
	listings, err := c.store.LocalListings(names)
	described := make([]Repository, len(infos))
	for i, info := range infos {
		listing := listings[info.Name]
		described[i] = Repository{
			Name: info.Name, Tags: info.Tags, MoreTags: info.MoreTags, Created: api.OptionalTime(info.CreatedUnixMs), Pushed: api.OptionalTime(info.PushedUnixMs),
			Kind: listing.Kind, Description: listing.Description, Visibility: c.api.Visibility(info.Name), Bytes: listing.Bytes, Pulls: listing.Pulls,
		}
	}
	return described, err
}

func (c *Contents) getRepository(ctx context.Context, in *InRepository) (*RepositoryDetails, error) {
	return c.repository(ctx, in.Repository)
}

// repository describes one to a caller whose rights were checked.
func (c *Contents) repository(ctx context.Context, name string) (*RepositoryDetails, error) {
	described, err := c.repositories(ctx, []string{name})
	if err != nil {
		return nil, err
	}
	if len(described) == 0 {
		return nil, metadata.ErrRepositoryUnknown
	}
	written, err := c.store.Description(ctx, name)
	if err != nil {
		return nil, err
	}
	main, err := c.mainImage(ctx, name)
	rights := strings.Split(c.api.Rights(ctx, name).String(), ", ")
	details := &RepositoryDetails{Repository: described[0], Rights: rights, MainTag: main.Tag, OwnDescription: written.GetText()}
	if project := c.store.LocalPolicy().Project(name); project != nil {
		details.Project = project.Name
	}
	return details, err
}
