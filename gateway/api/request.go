package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// Request is a call of a route as it is sent.
type Request struct {
	// Path comes after Prefix.
	Method, Path string
	Query        url.Values
	Header       http.Header
	// Body is sent as JSON; nil for none.
	Body any
}

// Request encodes a call. It leaves out parameters with the zero value, so they get the server's default.
func (op Op[In, Out]) Request(in In) Request {
	all := parametersOf(&in)
	request := Request{Method: op.Method, Path: all.fill(op.Path), Query: url.Values{}, Header: http.Header{}}
	for _, p := range all {
		switch {
		case p.place == "body":
			request.Body = p.value.Interface()
		case p.isZero():
		case p.place == "query":
			request.Query[p.name] = p.texts()
		case p.place == "header":
			request.Header.Set(p.name, p.value.String())
		}
	}
	return request
}

// Sender sends body as JSON to a path after Prefix, and decodes the answer into into.
type Sender func(ctx context.Context, method, path string, body, into any) error

// Call calls the route. The answer is never nil, and it is empty after a refusal.
func (op Op[In, Out]) Call(ctx context.Context, send Sender, in In) (*Out, error) {
	out := new(Out)
	return out, op.Request(in).Send(ctx, send, out)
}

// Send sends the request, and decodes the answer into into.
func (r Request) Send(ctx context.Context, send Sender, into any) error {
	if len(r.Header) > 0 { // A precondition must not get lost.
		return fmt.Errorf("%s %s: this client can't send headers", r.Method, r.Path)
	}
	return send(ctx, r.Method, r.Target(), r.Body, into)
}

// Target returns the path with the query.
func (r Request) Target() string { return strings.TrimSuffix(r.Path+"?"+r.Query.Encode(), "?") }

// parameter is a field of a route's input. Its place is path, query, header, body, or json for a field at the top of the body.
type parameter struct {
	name, place string
	tag         reflect.StructTag
	value       reflect.Value
}

type parameters []parameter

// parametersOf lists the fields of the struct that in points to.
func parametersOf(in any) (all parameters) {
	input := reflect.ValueOf(in).Elem()
	if input.Kind() != reflect.Struct {
		return nil
	}
	for _, field := range reflect.VisibleFields(input.Type()) {
		value := input.FieldByIndex(field.Index)
		for _, place := range []string{"path", "query", "header", "json"} {
			if name, _, _ := strings.Cut(field.Tag.Get(place), ","); name != "" {
				all = append(all, parameter{name, place, field.Tag, value})
			}
		}
		if field.Name == "Body" && field.Tag.Get("json") == "" {
			all = append(all, parameter{place: "body", value: value})
			all = append(all, parametersOf(value.Addr().Interface())...)
		}
	}
	return all
}

// find returns the zero parameter for an unknown name.
func (all parameters) find(name string) parameter {
	for _, p := range all {
		if p.name == name {
			return p
		}
	}
	return parameter{}
}

// read sets the texts and switches that a request has outside its body. huma sets them only together with the body.
func (all parameters) read(request huma.Context) {
	sources := map[string]func(string) string{"path": request.Param, "query": request.Query, "header": request.Header}
	for _, p := range all {
		source := sources[p.place]
		if source == nil {
			continue
		}
		text := cmp.Or(source(p.name), p.tag.Get("default"))
		switch p.value.Kind() {
		case reflect.String:
			p.value.SetString(text)
		case reflect.Bool:
			on, _ := strconv.ParseBool(text) // huma refuses any other text later.
			p.value.SetBool(on)
		}
	}
}

// fill puts the parameters into a route's path. Each stays one segment, since an empty one or ".." would lead to another route.
func (all parameters) fill(path string) string {
	for _, p := range all {
		if p.place != "path" {
			continue
		}
		segment := url.PathEscape(cmp.Or(fmt.Sprint(p.value), "-"))
		if segment == "." || segment == ".." {
			segment = strings.Repeat("%2E", len(segment))
		}
		path = strings.Replace(path, "{"+p.name+"}", segment, 1)
	}
	return path
}

func (p parameter) isZero() bool { return !p.value.IsValid() || p.value.IsZero() }

// isOmitted reports whether it is an optional parameter of the query that has no value.
func (p parameter) isOmitted() bool {
	return p.place == "query" && p.isZero() && p.tag.Get("required") != "true" && p.tag.Get("default") == ""
}

// texts returns the values of a parameter in a query.
func (p parameter) texts() []string {
	switch value := p.value.Interface().(type) {
	case time.Time:
		return []string{value.Format(time.RFC3339Nano)}
	case []string:
		if strings.HasSuffix(p.tag.Get("query"), ",explode") {
			return value
		}
		return []string{strings.Join(value, ",")}
	}
	return []string{fmt.Sprint(p.value)}
}

// namesContent reports whether a parameter names repositories or projects, judging by its name and the route's path.
func (p parameter) namesContent(path string) bool {
	return strings.Contains(p.name, "repositor") || strings.Contains(p.name, "project") || strings.Contains(path, "/projects/{"+p.name+"}")
}

// losesZero reports whether a valid false or 0 would arrive as the default.
func (p parameter) losesZero() bool {
	minimum, _ := strconv.Atoi(p.tag.Get("minimum")) // It is 0 without the tag.
	return p.place == "query" && p.tag.Get("default") != "" && p.value.Kind() != reflect.String && minimum < 1
}
