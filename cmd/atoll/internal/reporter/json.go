package reporter

import (
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strings"
)

var errUnknownJSON = errors.New("this JSON lists no containers: use 'kubectl get -o json', 'docker inspect', 'podman inspect' or 'crictl ps -a -o json'")

// newDecoder takes what other programs print, also with a label that is not valid UTF-8. At the end of a text that is
// cut off, it returns io.ErrUnexpectedEOF.
func newDecoder(text io.Reader) *jsontext.Decoder {
	return jsontext.NewDecoder(text, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
}

// readJSON reads documents to the end of a text, one entry of a list at a time.
func (l *list) readJSON(text io.Reader) error {
	decoder := newDecoder(text)
	for {
		begin, err := decoder.ReadToken()
		next := ""
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case begin.Kind() == jsontext.KindBeginArray:
			err = eachEntry(decoder, l.addAny)
		case begin.Kind() == jsontext.KindBeginObject:
			next, err = l.readObject(decoder)
		case err == nil:
			err = errUnknownJSON
		}
		if syntax, is := errors.AsType[*jsontext.SyntacticError](err); is {
			return fmt.Errorf("the JSON is damaged after %d bytes, so check the command that has written it: %w", syntax.ByteOffset, syntax.Err)
		}
		if err != nil || next != "" { // It is only the first page of a list.
			return cmp.Or(err, io.ErrUnexpectedEOF)
		}
	}
}

// eachEntry decodes the rest of an array.
func eachEntry[T any](decoder *jsontext.Decoder, add func(T) error) error {
	for decoder.PeekKind() != jsontext.KindEndArray {
		value, err := decoder.ReadValue()
		if err != nil {
			return err
		}
		var entry T
		if err := json.Unmarshal(value, &entry); err != nil {
			return err
		}
		if err := add(entry); err != nil {
			return err
		}
	}
	_, err := decoder.ReadToken()
	return err
}

// eachOfList decodes an array, which Go's own types write as null if it is empty.
func eachOfList[T any](decoder *jsontext.Decoder, add func(T) error) error {
	begin, err := decoder.ReadToken()
	if err != nil || begin.Kind() == jsontext.KindNull {
		return err
	}
	if begin.Kind() != jsontext.KindBeginArray {
		return errUnknownJSON
	}
	return eachEntry(decoder, add)
}

// readObject decodes the rest of an object: a list of Kubernetes or crictl, or one entry. It returns where Kubernetes' next page begins.
func (l *list) readObject(decoder *jsontext.Decoder) (next string, _ error) {
	fields, isList := map[string]json.RawMessage{}, false
	for decoder.PeekKind() != jsontext.KindEndObject {
		token, err := decoder.ReadToken()
		if err != nil {
			return "", err
		}
		switch key := token.String(); key {
		case "items":
			isList = true
			kind := strings.TrimSuffix(strings.Trim(string(fields["kind"]), `"`), "List") // The API server names it only here.
			err = eachOfList(decoder, func(o kubernetesObject) error {
				o.Kind = cmp.Or(o.Kind, kind)
				return o.addTo(l)
			})
		case "containers":
			isList = true
			err = eachOfList(decoder, func(c criContainer) error { return c.addTo(l) })
		default:
			var value jsontext.Value
			value, err = decoder.ReadValue()
			fields[key] = value.Clone()
		}
		if err != nil {
			return "", err
		}
	}
	if _, err := decoder.ReadToken(); err != nil {
		return "", err
	}
	if !isList {
		return "", l.addAny(fields)
	}
	var page struct{ Continue string }
	_ = json.Unmarshal(fields["metadata"], &page) // Only Kubernetes has it.
	return page.Continue, nil
}

// addAny adds an entry in the form that its fields show.
func (l *list) addAny(fields map[string]json.RawMessage) error {
	var entry interface{ addTo(*list) error }
	switch has := func(name string) bool { return fields[name] != nil }; {
	case has("metadata") && (has("spec") || has("template")):
		entry = &kubernetesObject{}
	case has("Config") && has("Image"), has("ImageID"):
		entry = &engineContainer{}
	case has("status") && !has("kind"):
		entry = &inspectedCRIContainer{}
	default:
		return errUnknownJSON
	}
	encoded, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(encoded, entry); err != nil {
		return fmt.Errorf("%w: %w", errUnknownJSON, err)
	}
	return entry.addTo(l)
}
