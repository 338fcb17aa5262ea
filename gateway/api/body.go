package api

import (
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/metadata/policy"
)

const (
	// maxBodyBytes bounds what a request can send: a policy is the largest.
	maxBodyBytes = 1 << 20
	// maxValues bounds the values of JSON in a body. A project with the most members has 3,000.
	maxValues = 20_000
	// maxOperatorValues does so for operators' routes, which take a file for each project.
	maxOperatorValues = 200_000
	// parsingBytes is the memory for all bodies that are parsed and handled at once.
	parsingBytes = 64 << 20
)

// These estimate the bytes of memory that a body takes.
const (
	// costOfByte is for the copies that decoding makes.
	costOfByte = 8
	// costOfValue is for a map, or for the errors of an invalid value.
	costOfValue = 512
	// costOfRulesByte is for a text that a handler reads as a project's rules.
	costOfRulesByte = 128
)

var errBodiesBusy = &Error{Status: http.StatusServiceUnavailable, Code: "unavailable",
	Message: "this node is at its fixed limit of memory for request bodies: try again, and send fewer large requests at once"}

// readBody receives the body of a caller who may use the route, and reserves the memory to parse and handle it.
func (a *API) readBody(route Route, precheck func(huma.Context) error) func(huma.Context, func(huma.Context)) {
	return func(ctx huma.Context, next func(huma.Context)) {
		if ctx.Operation().RequestBody == nil {
			next(ctx)
			return
		}
		r, w := humago.Unwrap(ctx)
		if err := precheck(ctx); err != nil {
			a.explain(ctx.Context(), err).Write(w)
			return
		}
		release, err := a.bodies.Read(r, ctx.Operation().MaxBodyBytes, route.checkBody)
		if err != nil {
			a.explain(ctx.Context(), err).Write(w)
			return
		}
		defer release()
		next(humago.NewContext(ctx.Operation(), r, releasingWriter{w, r, release}))
	}
}

// releasingWriter frees a body's memory when the answer begins, since the client may be slow to read that.
type releasingWriter struct {
	http.ResponseWriter
	request *http.Request
	release func()
}

// WriteHeader implements http.ResponseWriter.
func (w releasingWriter) WriteHeader(status int) {
	w.request.Body = http.NoBody
	w.release()
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap is for http.ResponseController.
func (w releasingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// checkBody refuses a body with too many values, or with bytes that are not UTF-8, which the decoder would replace
// without a word. For any other, it estimates the memory that it takes.
func (r Route) checkBody(body []byte) (memoryBytes int64, _ error) {
	if !utf8.Valid(body) {
		return 0, Invalid("the request's body is not UTF-8, so nothing was changed: send it as UTF-8")
	}
	most := maxValues
	if r.Needs == NeedsOperate {
		most = maxOperatorValues
	}
	values := countValues(body)
	if values > most {
		return 0, fmt.Errorf("%w: it has more than %d values of JSON, so send shorter lists", bodies.ErrTooLarge, most)
	}
	rules := min(len(body), policy.MaxProjectRulesBytes)
	return int64(costOfByte*len(body) + costOfValue*values + costOfRulesByte*rules), nil
}

// countValues counts the entries of all arrays and objects in JSON, and one for each that is empty. It allocates nothing.
func countValues(text []byte) (values int) {
	quoted := false
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			quoted = !quoted
		case ',', '[', '{':
			if !quoted {
				values++
			}
		}
	}
	return values
}
