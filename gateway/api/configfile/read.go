package configfile

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/yamltext"
)

// TooManyEntries is the mistake of the file with which the files pass yamltext.MaxEntries.
var TooManyEntries = yamltext.ErrTooManyEntries.Error() + ": leave out files that are no configuration, or apply them in parts, without --prune"

// Read reads files as one, as far as they can be read. Input.Mistakes has what is wrong with their form. No mistake quotes a secret.
func Read(sources ...ConfigSource) *Input {
	in := &Input{places: map[string]Place{}, damaged: map[string]bool{}, ruleLines: map[string]map[int]int{}}
	entries := 0
	for _, source := range sources {
		text, _ := textfile.Decode([]byte(source.Text)) // The reader reports the error.
		if entries += yamltext.CountEntries(text); entries > yamltext.MaxEntries {
			in.Unparsed = true
			in.mistakes = append(in.mistakes, Mistake{Place{source.Name, 0}, TooManyEntries})
			break
		}
		(&reader{Input: in, source: source}).file()
	}
	return in
}

// reader reads one file into the types of this package, by their tags. The YAML library would stop at a duplicate, keep no lines,
// and quote values in its errors.
type reader struct {
	*Input
	source ConfigSource
	lines  []string
}

func (r *reader) file() {
	text, encodingErr := textfile.Decode([]byte(r.source.Text))
	r.lines = strings.Split(text, "\n")
	earlier := len(r.mistakes)
	roots, syntaxErr := yamltext.Documents(text)
	for _, root := range roots {
		r.collection(nil, root, reflect.ValueOf(&r.File).Elem(), nil)
	}
	if err := cmp.Or(encodingErr, syntaxErr); err != nil {
		r.Unparsed = true
		line, message := cutLine(err.Error())
		r.mistakes = append(r.mistakes, Mistake{Place{r.source.Name, line}, "this is not valid YAML: " + strings.TrimPrefix(message, "yaml: ")})
	}
	for _, cause := range yamltext.Lookalikes(text) {
		line, message := cutLine(cause.Error())
		if len(r.mistakes) > earlier || strings.Contains(message, "code fence") || strings.Contains(message, "curly") { // These can become part of a value.
			r.lookalikes = append(r.lookalikes, Mistake{Place{r.source.Name, line}, message})
		}
	}
}

func (r *reader) mistake(path Path, node *yaml.Node, format string, args ...any) {
	r.mistakes = append(r.mistakes, Mistake{Place{r.source.Name, node.Line}, about(path) + fmt.Sprintf(format, args...)})
}

// damage is a mistake after which a value is missing.
func (r *reader) damage(path Path, node *yaml.Node, format string, args ...any) {
	r.mistake(path, node, format, args...)
	r.damaged[path[:min(2, len(path))].key()] = true
}

// is reports whether a node is of a kind, and notes a mistake if not.
func (r *reader) is(path Path, node *yaml.Node, kind yaml.Kind, want string) bool {
	what := "a file"
	if len(path) > 0 {
		what = path[len(path)-1]
	}
	switch {
	case node.Kind == yaml.AliasNode:
		r.damage(path, node, "aliases are not followed: write it out, or quote a text that begins with *")
	case node.Tag == "!!null":
		r.damage(path, node, "%.80s is empty: give it %s, or leave it out", what, want)
	case node.Kind != kind:
		r.damage(path, node, "%.80s must be %s", what, want)
	default:
		return true
	}
	return false
}

// value reads the node of a key. Texts must be among allowed, if there are any.
func (r *reader) value(path Path, key, node *yaml.Node, into reflect.Value, allowed []string) {
	switch target := into.Addr().Interface().(type) {
	case *Rules:
		r.rules(path, key, node, target)
	case *Secret:
		r.text(path, node, (*Value)(target), true)
	case *Value:
		r.text(path, node, target, false)
	case *string:
		r.word(path, node, target, allowed)
	case **bool:
		*target = new(false)
		r.value(path, key, node, into.Elem(), nil)
	case *bool:
		var ok bool
		*target, ok = yamltext.Bool(node.Value)
		if r.is(path, node, yaml.ScalarNode, "true or false") && !ok {
			r.damage(path, node, "%s must be true or false", key.Value)
		}
	case *uint64:
		var err error
		if *target, err = strconv.ParseUint(node.Value, 10, 63); err != nil {
			r.damage(path, node, "%s must be a whole number, 0 or more", key.Value)
		}
	default:
		r.collection(path, node, into, allowed)
	}
}

func (r *reader) word(path Path, node *yaml.Node, into *string, allowed []string) {
	if path[0] == "settings" && node.Kind == yaml.SequenceNode { // Some settings are lists.
		var words []string
		r.collection(path, node, reflect.ValueOf(&words).Elem(), nil)
		*into = strings.Join(words, ",")
		return
	}
	switch {
	case !r.is(path, node, yaml.ScalarNode, "a single value"):
	case len(allowed) == 0:
		*into = node.Value
	case slices.Contains(allowed, yamltext.Keyword(node.Value)):
		*into = yamltext.Keyword(node.Value)
	default:
		r.damage(path, node, "%.40q is not one of %s", node.Value, strings.Join(allowed, ", "))
	}
}

func (r *reader) collection(path Path, node *yaml.Node, into reflect.Value, allowed []string) {
	switch into.Kind() {
	case reflect.Struct:
		if node.Tag != "!!null" && r.is(path, node, yaml.MappingNode, "a mapping of keys to values") { // A name alone is an object.
			r.object(path, node, into)
		}
	case reflect.Slice:
		if !r.is(path, node, yaml.SequenceNode, "a list, as in [a, b]") {
			return
		}
		for i, entry := range node.Content {
			at, element := path, reflect.New(into.Type().Elem()).Elem()
			if element.Kind() == reflect.Struct {
				at = path.To("entry " + strconv.Itoa(i+1))
			}
			r.value(at, node, entry, element, allowed)
			into.Set(reflect.Append(into, element))
		}
	default:
		if r.is(path, node, yaml.MappingNode, "a mapping by name ({} for none)") {
			r.named(path, node, into, allowed)
		}
	}
}

// claim notes where a key stands, and reports whether it is the first of its name.
func (r *reader) claim(path Path, key *yaml.Node) bool {
	if first, twice := r.places[path.key()]; twice {
		r.mistake(path[:len(path)-1], key, "%.80s is given twice, first at %s: keep one", key.Value, first)
		return false
	}
	r.places[path.key()] = Place{r.source.Name, key.Line}
	return true
}

// joinedKey is the mistake in {password:secret}. It does not repeat the key, since that has the secret.
const joinedKey = "a key and its value are read as one text: put a plain space after the colon"

func isJoined(key, value *yaml.Node) bool {
	return strings.Contains(key.Value, ":") && value.Tag == "!!null"
}

func (r *reader) named(path Path, node *yaml.Node, into reflect.Value, allowed []string) {
	if into.IsNil() {
		into.Set(reflect.MakeMap(into.Type()))
	}
	for pair := range slices.Chunk(node.Content, 2) {
		key, at := pair[0], path.To(pair[0].Value)
		if key.Kind != yaml.ScalarNode || key.Tag == "!!null" || key.Tag == "!!merge" {
			r.damage(path, key, "a name must be a text")
		} else if into.Type().Elem() == reflect.TypeFor[Value]() && isJoined(key, pair[1]) {
			r.damage(path, key, joinedKey)
		} else if r.claim(at, key) {
			element := reflect.New(into.Type().Elem()).Elem()
			r.value(at, key, pair[1], element, allowed)
			into.SetMapIndex(reflect.ValueOf(key.Value), element)
		}
	}
}

func (r *reader) object(path Path, node *yaml.Node, into reflect.Value) {
	known := fieldsOf(into.Type())
	for pair := range slices.Chunk(node.Content, 2) {
		key, at := pair[0], path.To(pair[0].Value)
		i := slices.IndexFunc(known, func(f field) bool { return f.key == key.Value })
		if i < 0 && isJoined(key, pair[1]) {
			r.mistake(path, key, joinedKey)
			continue
		}
		if i < 0 {
			r.mistake(path, key, "unknown key %.40q: the keys are %s", key.Value, keysOf(known))
			continue
		}
		continues := len(path) == 0 && known[i].Type.Kind() == reflect.Map && r.Has(at) // Many files can add to a section.
		if continues || r.claim(at, key) {
			r.value(at, key, pair[1], into.FieldByIndex(known[i].Index), known[i].allowed())
		}
	}
}

func (r *reader) rules(path Path, key, node *yaml.Node, into *Rules) {
	whole := r.is(path, node, yaml.MappingNode, "a mapping of keys to values")
	for _, child := range node.Content {
		eachNode(child, func(n *yaml.Node) {
			if n.Kind == yaml.AliasNode {
				whole = r.is(path, n, yaml.ScalarNode, "")
			}
		})
	}
	if !whole {
		return
	}
	text, lines, err := unnest(r.lines, key, node)
	if err != nil {
		r.damage(path, node, "%v", err)
	}
	*into, r.ruleLines[path.key()] = Rules(text), lines
}

// text reads a Value, and looks up what it refers to.
func (r *reader) text(path Path, node *yaml.Node, into *Value, secret bool) {
	const forms = "{file: PATH} or {env: NAME}"
	if node.Kind == yaml.ScalarNode && node.Tag != "!!null" {
		if secret && node.Value != Hidden {
			r.damage(path, node, "%s must not stand in the file: write "+forms, path[len(path)-1])
			return
		}
		into.Text = node.Value
		return
	}
	if node.Kind == yaml.MappingNode && len(node.Content) == 2 && node.Content[1].Kind == yaml.ScalarNode {
		switch node.Content[0].Value {
		case "file":
			into.File = node.Content[1].Value
		case "env":
			into.Env = node.Content[1].Value
		}
	}
	if into.File == "" && into.Env == "" {
		r.damage(path, node, "write %.80s as "+forms, path[len(path)-1])
		return
	}
	reference := node.Content[0].Value + ":" + into.File + into.Env
	r.References = append(r.References, reference)
	if into.Text = r.source.Values[reference]; into.Text == "" {
		unsent := "the value of " + reference + " was not sent along: apply this file from the command line"
		r.damage(path, node, "%.80s: %.1000s", path[len(path)-1], cmp.Or(r.source.Unread[reference], unsent))
	}
}
