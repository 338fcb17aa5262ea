package advisories

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/seal"
)

const (
	// Tag is that of the active feed in Repository.
	Tag = "latest"
	// DefaultEvery is the time between two refreshes from a source.
	DefaultEvery = 12 * time.Hour
	// DefaultMaxAge is the age from which a feed counts as old.
	DefaultMaxAge = 7 * 24 * time.Hour

	// maxSourceBytes bounds a source, which the state keeps.
	maxSourceBytes = 1024
)

// Source is where a node loads a feed from: OSV's export at a URL, or a feed that is an image in the cluster.
type Source struct {
	// URL is the export's folder, or one archive. It is empty for an image.
	URL string
	// Reference is a tag or a digest.
	Repository, Reference string
}

// ParseSource reads a URL or the name of an image. Its errors quote no URL, which may have a password.
func ParseSource(text string) (Source, error) {
	if len(text) > maxSourceBytes {
		return Source{}, fmt.Errorf("the source has more than %d characters: give a URL or the name of an image", maxSourceBytes)
	}
	if strings.Contains(text, "://") {
		u, err := url.Parse(text)
		if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil || strings.ContainsAny(text, " ?#") {
			return Source{}, errors.New("the URL is not valid: give one like https://storage.googleapis.com/osv-vulnerabilities, without a login or a query")
		}
		if strings.Contains(text, seal.HiddenPath) {
			return Source{}, errors.New("the path of the URL is hidden: give the whole URL")
		}
		return Source{URL: strings.TrimRight(text, "/")}, nil
	}
	name, digest, byDigest := strings.Cut(text, "@")
	repository, tag, tagged := strings.Cut(name, ":")
	switch valid := reference.ValidRepository(repository); {
	case valid && byDigest && reference.CheckDigest(digest) == nil:
		return Source{Repository: repository, Reference: digest}, nil
	case valid && !byDigest && !tagged:
		return Source{Repository: repository, Reference: Tag}, nil
	case valid && !byDigest && reference.ValidTag(tag):
		return Source{Repository: repository, Reference: tag}, nil
	}
	return Source{}, fmt.Errorf("%.100q is neither a URL nor the name of an image, like %s:%s", text, Repository, Tag)
}

// String undoes ParseSource.
func (s Source) String() string {
	switch {
	case s.Repository == "":
		return s.URL
	case strings.Contains(s.Reference, ":"):
		return s.Repository + "@" + s.Reference
	}
	return s.Repository + ":" + s.Reference
}
