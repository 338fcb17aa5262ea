package reporter

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/oci/reference"
)

const (
	// maxLineBytes bounds a line of IMAGE [PLACE].
	maxLineBytes = 4 << 10
	// maxNamed bounds the images that a warning names.
	maxNamed = 5
)

// image is what a container runs: a name, the engine's ID of what that name meant then, or both.
type image struct{ name, id string }

// list gathers a report. It has only what is sent, so a large file takes little memory.
type list struct {
	places map[image][]string
	// invalid has the names that no engine can pull.
	invalid map[string]bool
	// gaps has a warning for each thing that the source has refused to list.
	gaps []string
	// overfull says that there are more images than a report may have. The others are not kept.
	overfull bool
}

var errOverfull = fmt.Errorf("a report has at most %d different images and %d MiB: check that it is the right list, or divide it among reporters",
	running.MaxReportLines, running.MaxReportBytes>>20)

func newList() *list { return &list{places: map[image][]string{}, invalid: map[string]bool{}} }

// add notes a container or a template by the name that it was given, and by what its engine says that it runs: IDs, or names with digests.
func (l *list) add(place, name string, resolved ...string) {
	name = strings.TrimSpace(name)
	isItsID := func(id string) bool {
		return len(name) >= 3 && strings.HasPrefix(idOf(id), "sha256:"+strings.TrimPrefix(name, "sha256:"))
	}
	if idOf(name) != "" || slices.ContainsFunc(resolved, isItsID) {
		name, resolved = "", append(resolved, idOf(name))
	}
	given, named := repositoryOf(name), false
	for _, text := range resolved {
		if _, rest, hasScheme := strings.Cut(text, "://"); hasScheme {
			text = rest
		}
		if _, digest, hasName := strings.Cut(text, "@"); hasName {
			l.put(image{name: text}, place)
			if given == "" || given == repositoryOf(text) {
				continue
			}
			text = digest // An engine tells only one of the names under which it has pulled an image.
		}
		if id := idOf(text); id != "" {
			l.put(image{name, id}, place)
			named = true
		}
	}
	if !named && name != "" {
		l.put(image{name: name}, place)
	}
}

// idOf returns a digest, which engines also write without its algorithm; empty for another text.
func idOf(text string) string {
	if id := "sha256:" + strings.TrimPrefix(text, "sha256:"); reference.CheckDigest(id) == nil {
		return id
	}
	return ""
}

// repositoryOf returns a name without its tag and digest.
func repositoryOf(name string) string {
	name, _, _ = strings.Cut(name, "@")
	if repository, tag, _ := strings.CutLast(name, ":"); !strings.Contains(tag, "/") { // Else the colon is a port's.
		return repository
	}
	return name
}

// put leaves out an invalid name, since one team's typo must not stop the report of a whole cluster.
func (l *list) put(i image, place string) {
	places, known := l.places[i]
	if !known && len(l.places)+len(l.invalid) >= running.MaxReportLines {
		l.overfull = true
		return
	}
	if !known && i.name != "" {
		if _, _, err := running.ParseName(i.name); err != nil {
			l.invalid[fmt.Sprintf("%.100q", i.name)] = true
			return
		}
	}
	place = brief.Cut(cli.OneLine(strings.ToValidUTF8(place, "?")), running.MaxPlaceBytes)
	if place != "" && (len(places) == 0 || places[len(places)-1] != place) {
		places = append(places, place)
	}
	l.places[i] = places
}

func (l *list) warnings() []string {
	if len(l.invalid) == 0 {
		return l.gaps
	}
	return append(l.gaps, "these are no names of images, and are left out: "+brief.Join(slices.Sorted(maps.Keys(l.invalid)), maxNamed, ", "))
}

// lines returns the list as the API takes it. The same containers give the same text, in whatever order they came.
func (l *list) lines() string {
	var text strings.Builder
	inOrder := func(a, b image) int { return cmp.Or(strings.Compare(a.name, b.name), strings.Compare(a.id, b.id)) }
	for _, i := range slices.SortedFunc(maps.Keys(l.places), inOrder) {
		places := slices.Compact(slices.Sorted(slices.Values(l.places[i])))
		named := places[:min(len(places), running.MaxPlaces)]
		fmt.Fprintln(&text, strings.Join(append([]string{i.name, i.id, strconv.Itoa(len(places) - len(named))}, named...), "\t"))
	}
	return text.String()
}

// read adds a file in any of the forms.
func (l *list) read(name string, file io.Reader) error {
	text := bufio.NewReaderSize(transform.NewReader(file, unicode.BOMOverride(encoding.Nop.NewDecoder())), maxLineBytes)
	begin, err := text.Peek(maxLineBytes)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
	case beginsAsJSON.Match(begin):
		err = l.readJSON(text)
	default:
		err = l.readLines(text)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%s is cut off: check the command that has written it", name)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// beginsAsJSON does not match an image at a host like [::1].
var beginsAsJSON = regexp.MustCompile(`^\s*(\{|\[($|[^0-9a-fA-F:]))`)

var taggedName = regexp.MustCompile(`[^/]/[a-z0-9._-]+[:@][\w.:@-]+$`)

func (l *list) readLines(text *bufio.Reader) error {
	for number := 1; ; number++ {
		line, err := text.ReadSlice('\n')
		words := strings.Fields(string(line))
		switch {
		case l.overfull:
			return errOverfull
		case errors.Is(err, io.EOF) && len(words) == 0:
			return nil
		case errors.Is(err, bufio.ErrBufferFull), bytes.ContainsRune(bytes.TrimSpace(line), '\r'):
			return fmt.Errorf("line %d is too long, or has other line breaks than LF: write one IMAGE [PLACE] on each line", number)
		case errors.Is(err, io.EOF):
			return fmt.Errorf("line %d has no end, so the list may be cut off: end it with a line break", number)
		case err != nil:
			return err
		case len(words) == 0 || strings.HasPrefix(words[0], "#"):
			continue
		}
		if _, _, err := running.ParseName(words[0]); err != nil {
			return fmt.Errorf("line %d names no image, so write IMAGE [PLACE], or give JSON: %w", number, err)
		}
		if slices.ContainsFunc(words[1:], taggedName.MatchString) {
			return fmt.Errorf("line %d has an image as its place, which would not be held: write one IMAGE [PLACE] on each line", number)
		}
		l.add(strings.Join(words[1:], " "), words[0])
	}
}
