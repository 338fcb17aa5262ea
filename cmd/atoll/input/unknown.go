package input

import "fmt"

// maxTypos is the largest distance at which a name is suggested.
const maxTypos = 3

// Unknown returns the error for an unknown name, with the most similar known one.
func Unknown(what, name string, names []string) error {
	nearest, typos := "", maxTypos+1
	for _, candidate := range names {
		// For short names, half of the letters must match. Swapped letters are the likeliest typo, and keep the length.
		if d := distance(name, candidate); (d < typos || d == typos && nearest != "" && len(candidate) == len(name)) && d <= len(candidate)/2 {
			nearest, typos = candidate, d
		}
	}
	if nearest == "" {
		return fmt.Errorf("unknown %s %q", what, name)
	}
	return fmt.Errorf("unknown %s %q: did you mean %q?", what, name, nearest)
}

// Advice is an error that names the right way.
type Advice string

func (e Advice) Error() string { return string(e) }

// distance counts the letters to insert, delete or replace to get from a to b
// (Levenshtein's distance), by the usual table of which it keeps one row.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			replace := diagonal
			if a[i] != b[j] {
				replace++
			}
			diagonal = row[j+1]
			row[j+1] = min(replace, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
