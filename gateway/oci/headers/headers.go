// Package headers parses and formats HTTP headers that are more than a string: ranges, preconditions, warnings.
package headers

// Single returns the value of a header or parameter that may occur once. ok is false if it occurs with different
// values: a proxy on the way may have checked another one.
func Single(values []string) (value string, ok bool) {
	if len(values) == 0 {
		return "", true
	}
	for _, other := range values[1:] {
		if other != values[0] {
			return "", false
		}
	}
	return values[0], true
}
