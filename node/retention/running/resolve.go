package running

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/mirror"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/gateway/upstream"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/proto"
)

// idLooks bounds the repositories among which a digest or an ID is looked for.
const idLooks = 1000

// maxNameBytes is what the state takes. One pod with a longer name must not fail its cluster's report.
const maxNameBytes = 255

type imageName struct{ repository, reference string }

func isElsewhere(repository string) bool { return strings.HasPrefix(repository, metadata.Elsewhere) }

// line is one of a report.
type line struct {
	name, id string
	places   []string
	more     uint32
}

func parseLine(text string) (line, error) {
	const firstPlace = 3
	fields := strings.SplitN(text, "\t", firstPlace+running.MaxPlaces)
	fields = append(fields, make([]string, max(0, firstPlace-len(fields)))...)
	more, err := strconv.ParseUint(cmp.Or(fields[2], "0"), 10, 31)
	l := line{name: fields[0], id: fields[1], places: fields[firstPlace:], more: uint32(more)}
	isBad := func(place string) bool {
		return place == "" || len(place) > running.MaxPlaceBytes || strings.ContainsFunc(place, unicode.IsControl)
	}
	switch {
	case err != nil:
		return l, errors.New("its third field is no number")
	case slices.ContainsFunc(l.places, isBad):
		return l, fmt.Errorf("give at most %d places, each a text of 1 to %d bytes", running.MaxPlaces, running.MaxPlaceBytes)
	case l.id != "" || l.name == "":
		return l, reference.CheckDigest(l.id)
	}
	return l, nil
}

// resolver turns the lines of a report into records. Nothing that it yields depends on a repository that the caller may not pull from.
type resolver struct {
	*Keeper
	reporter string
	pulls    func(repository string) bool
	ownHosts map[string]bool

	images map[imageName]*proto.RunningImage
	// copies has, for a name's host and path, the repositories in which its digests were found.
	copies map[string][]string
	// matches counts what lines have led to, which bounds the work.
	matches int
	// denied has the images that the caller may not pull, and nameless the IDs that were not found.
	denied, nameless []string
}

func (k *Keeper) resolve(ctx context.Context, reporter, lines string) (*resolver, error) {
	r := &resolver{Keeper: k, reporter: reporter, pulls: k.api.RepositoryFilter(ctx), ownHosts: map[string]bool{"": false}, images: map[imageName]*proto.RunningImage{}}
	return r, r.addLines(ctx, lines)
}

// addLines takes all digests first, since they show under which paths the tags of other lines are.
func (r *resolver) addLines(ctx context.Context, lines string) error {
	r.copies = map[string][]string{}
	if err := r.eachLine(ctx, lines, r.addByDigest); err != nil {
		return err
	}
	return r.eachLine(ctx, lines, r.addByName)
}

func (r *resolver) eachLine(ctx context.Context, lines string, add func(context.Context, line, string, reference.Reference) error) error {
	number := 0
	for text := range strings.FieldsFuncSeq(lines, func(c rune) bool { return c == '\n' }) {
		if number++; number > running.MaxReportLines || r.matches > 3*running.MaxReportLines {
			return api.Invalid("the report has more than %d different images with their copies, so nothing was changed: divide it among reporters", running.MaxReportLines)
		}
		l, err := parseLine(text)
		host, image, nameErr := running.ParseName(l.name)
		if err != nil || nameErr != nil && l.name != "" {
			return api.Invalid("line %d of the report is wrong, so nothing was changed: %.300v", number, cmp.Or(err, nameErr))
		}
		if err := add(ctx, l, host, image); err != nil {
			return err
		}
	}
	return nil
}

func (r *resolver) warnings() (warnings []string) {
	if len(r.denied) > 0 {
		warnings = append(warnings, "these are not held, since you may not pull them: "+brief.Join(r.denied, maxNamed, ", "))
	}
	if len(r.nameless) > 0 {
		warnings = append(warnings, "these have no name, and are in no repository that you may pull from: "+brief.Join(r.nameless, maxNamed, ", "))
	}
	return warnings
}

// add puts references of a repository on the list, with the places of a line.
func (r *resolver) add(l line, repository string, references ...string) {
	r.matches += len(references)
	for _, named := range references {
		image := r.images[imageName{repository, named}]
		if image == nil {
			image = &proto.RunningImage{Repository: repository, Reference: named, Reporter: r.reporter}
			r.images[imageName{repository, named}] = image
		}
		places := slices.Concat(image.GetPlaces(), l.places)
		slices.Sort(places)
		places = slices.Compact(places)
		image.Places = places[:min(len(places), running.MaxPlaces)]
		// The unnamed places of two lines may be the same ones.
		image.MorePlaces = max(image.GetMorePlaces(), l.more, uint32(len(places)-len(image.GetPlaces())))
	}
}

// addByDigest holds a line's digest or ID in every repository that has it. A node may pull from another path than its pods show.
func (r *resolver) addByDigest(ctx context.Context, l line, host string, image reference.Reference) error {
	digest := cmp.Or(image.Digest, l.id)
	if digest == "" {
		return nil
	}
	matches, err := r.Store.FindDigest(ctx, digest, r.pulls, idLooks, idLooks)
	if len(matches) == 0 && l.name == "" {
		r.nameless = append(r.nameless, l.id)
	}
	name := host + "/" + image.Repository
	for _, match := range matches {
		r.add(l, match.Repository, match.Manifest)
		if known := r.copies[name]; len(known) < idLooks && !slices.Contains(known, match.Repository) {
			r.copies[name] = append(known, match.Repository)
		}
	}
	return err
}

// addByName holds an image in every repository that has it and that a pull could have read. If none has it, it is listed where it belongs.
func (r *resolver) addByName(ctx context.Context, l line, host string, image reference.Reference) error {
	if l.name == "" {
		return nil
	}
	home, others, err := r.repositoriesOf(ctx, host, image.Repository)
	if err != nil {
		return err
	}
	hasName, hasImage, err := r.addFrom(ctx, l, image, append(others, home))
	found := hasImage || hasName && !isElsewhere(home) // Another registry's tag may be another image here.
	if err == nil && !found {
		_, hasImage, err = r.addFrom(ctx, l, image, r.copies[host+"/"+image.Repository])
		found = hasImage && isElsewhere(home) // A copy does not help a pull from a repository here that lacks the image.
	}
	switch {
	case !isElsewhere(home) && !r.pulls(home):
		r.denied = append(r.denied, l.name)
	case !found:
		r.add(l, brief.Cut(home, maxNameBytes), cmp.Or(image.Digest, image.Tag))
	}
	return err
}

// addFrom holds a line in some repositories. It reports whether one has the line's tag or digest, and whether one has that very image.
func (r *resolver) addFrom(ctx context.Context, l line, image reference.Reference, repositories []string) (hasName, hasImage bool, _ error) {
	named := cmp.Or(image.Digest, image.Tag)
	for _, repository := range slices.Compact(slices.Sorted(slices.Values(repositories))) {
		if repository == "" || isElsewhere(repository) || !r.pulls(repository) {
			continue
		}
		byName, nameErr := r.Store.LocalManifestsOf(repository, named)
		byTag, tagErr := r.Store.LocalManifestsOf(repository, image.Tag)
		id := l.id
		if id == "" && len(byName) == 0 { // Somebody may have deleted a template's tag.
			id = r.Store.LocalRestorable(repository, named)
		}
		byID, idErr := r.Store.LocalManifestsOf(repository, id)
		if idErr == nil && id != "" && len(byID) == 0 && len(byName) > 0 && image.Digest == "" {
			byID, idErr = r.twinsOf(ctx, repository, id)
		}
		if err := cmp.Or(nameErr, tagErr, idErr); err != nil {
			return false, false, err
		}
		if len(byName)+len(byID) > 0 {
			hasName = true
			hasImage = hasImage || image.Digest != "" || len(byID) > 0
			r.add(l, repository, named)
		}
		if image.Digest == "" || len(byName) == 0 {
			r.add(l, repository, byID...)
		}
		if image.Digest != "" && len(byName) > 0 && len(byTag) > 0 { // NAME:TAG@DIGEST needs no tag, so an absent one is not listed.
			r.add(l, repository, image.Tag)
		}
	}
	return hasName, hasImage, nil
}

// twinsOf returns the manifests of a repository that have the config of one in another repository. An engine takes those for one
// image, and may tell the digest of either.
func (r *resolver) twinsOf(ctx context.Context, repository, digest string) (twins []string, _ error) {
	matches, err := r.Store.FindDigest(ctx, digest, r.pulls, idLooks, 1)
	if err != nil || len(matches) == 0 {
		return nil, err
	}
	configs, err := r.Store.LocalConfigs(matches[0].Repository, matches[0].Manifest)
	for i := 0; i < len(configs) && err == nil; i++ {
		var more []string
		more, err = r.Store.LocalManifestsOf(repository, configs[i])
		twins = append(twins, more...)
	}
	return twins, err
}

// repositoriesOf returns where a pull of a name belongs, and what else it may have read. An unknown host may be an edge, a standby or a
// proxy, and an engine that has this registry as a mirror asks for the same path.
func (r *resolver) repositoriesOf(ctx context.Context, host, name string) (home string, others []string, _ error) {
	upstreams := r.Upstreams.Names()
	own, err := r.isOwnHost(ctx, host)
	if cached := upstreams.Prefixed(name); own || cached != "" || err != nil {
		return cmp.Or(cached, name), []string{upstreams.Short(name, "")}, err
	}
	written, isNear := name, nearHost.MatchString(host)
	if isNear {
		others = []string{upstreams.Short(name, "")}
	}
	if host = usualHost(host); host == upstream.Hub && !strings.Contains(name, "/") {
		name = "library/" + name
	}
	home = upstreams.Short(name, host)
	if project := r.Store.LocalPolicy().Project(name); home == "" || project == nil || !project.SelfService { // A user's project gives way.
		others = append(others, written, name, host+"/"+name)
	}
	for _, m := range r.Store.LocalMirrors() {
		if address, err := url.Parse(m.GetUrl()); err != nil || usualHost(address.Host) != host {
			continue
		}
		if local := mirror.LocalName(m, name); local != "" && r.pulls(local) {
			others = append(others, local)
			home = cmp.Or(home, local)
		}
	}
	if used, _ := r.Store.LocalUsage(written); isNear && used.GetBytes() > 0 && r.pulls(written) {
		home = cmp.Or(home, written)
	}
	return cmp.Or(home, metadata.Elsewhere+host+"/"+name), others, nil
}

// nearHost matches no host, as in a list that somebody has typed, and those that an edge usually has.
var nearHost = regexp.MustCompile(`^(|localhost|127[.0-9]+|\[::1\])(:\d+)?$`)

// usualHost gives Docker Hub one name.
func usualHost(host string) string {
	if host == "" || host == "index.docker.io" || host == "registry-1.docker.io" {
		return upstream.Hub
	}
	return strings.TrimSuffix(strings.ToLower(host), ":443")
}

func (r *resolver) isOwnHost(ctx context.Context, host string) (bool, error) {
	if _, known := r.ownHosts[host]; !known {
		const anyName = "a"
		resolved, err := r.api.ResolveName(ctx, r.Store, "https://"+host+"/"+anyName, reference.ToChange)
		if err != nil && api.StatusOf(err) != http.StatusBadRequest {
			return false, err
		}
		isGuess := len(resolved.Warnings) > 0 && api.CallerOf(ctx).Method == login.MethodOperator // A node's socket knows no host.
		r.ownHosts[host] = resolved.Name == anyName && !isGuess
	}
	return r.ownHosts[host], nil
}
