//go:build ruleguard

// Package lintrules has the project's own rules for the linter. gocritic reads this file; nothing compiles it.
package lintrules

import "github.com/quasilyte/go-ruleguard/dsl"

// callInOr refuses cmp.Or(err, step()). Go evaluates all arguments, so the step runs although err is set. Calls that only make an
// error or check a value have no effect, and are known by their names.
func callInOr(m dsl.Matcher) {
	m.Match(`cmp.Or($first, $*_, $call($*_), $*_)`).
		Where(m["first"].Type.Is(`error`) &&
			!m["call"].Text.Matches(`^(errors\.New|fmt\.Errorf|context\.Cause|cmp\.Or|invalid|refused?|refuseQuota|justChanged|errorIn)$`) &&
			!m["call"].Text.Matches(`(^|\.)(Err|NotBoth|wrongLogin|([cC]heck|[rR]equire)\w*)$`)).
		Report(`cmp.Or calls $call even after an error: return early, or give the call a line of its own`)
}
