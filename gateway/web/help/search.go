package help

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
)

const (
	// maxTerms bounds the work of a search, which needs no login. It has room for a pasted error message.
	maxTerms   = 40
	maxMatches = 20
	// excerptWords is the length of what a match shows of its section.
	excerptWords = 40

	// Sections are ranked by Okapi BM25, with its usual parameters k1 and b.
	saturation, lengthWeight = 1.2, 0.75
	// titleWeight is how many times a word of the title counts.
	titleWeight = 5
	// commandWeight lets a guide come before the many short sections on the commands that it explains.
	commandWeight = 0.8
)

// Match is a section that a search has found.
type Match struct {
	Section
	// Excerpt is the section's line that has most of the words, as plain text.
	Excerpt string
	score   float64
}

// Search returns the sections that have any of the words, the best first.
func Search(words string) (matches []Match) {
	terms := termsOf(words, maxTerms)
	index := searchIndex()
	for _, section := range index.sections {
		if score := index.score(section, terms); score > 0 {
			matches = append(matches, Match{Section: section.Section, score: score})
		}
	}
	slices.SortStableFunc(matches, func(a, b Match) int { return cmp.Compare(b.score, a.score) })
	matches = matches[:min(len(matches), maxMatches)]
	for i := range matches {
		matches[i].Excerpt = excerpt(matches[i].ownText, terms)
	}
	return matches
}

var word = regexp.MustCompile(`[\pL\pN]+`)

// stopWords make a question, and say nothing about its subject.
var stopWords = strings.Fields("a an can do does how i is my of the to what where why")

// termsOf returns the stems of a text's first words, or of all for a limit of -1.
func termsOf(text string, limit int) []string {
	var terms []string
	for _, found := range word.FindAllString(strings.ToLower(text), limit) {
		if !slices.Contains(stopWords, found) {
			terms = append(terms, stem(found))
		}
	}
	return terms
}

// stem cuts off the usual endings, so that "expired" finds "expires" and "expiring".
func stem(word string) string {
	const shortest = 3
	for _, ending := range []string{"s", "ing", "ed", "e", "i", "y"} {
		if rest := strings.TrimSuffix(word, ending); len(rest) >= shortest && !strings.HasSuffix(word, "ss") {
			word = rest
		}
	}
	return word
}

type indexedSection struct {
	Section
	termCounts map[string]float64
	length     float64
}

type termIndex struct {
	sections []indexedSection
	// sectionsWith counts the sections that have a term.
	sectionsWith map[string]float64
	totalLength  float64
}

var searchIndex = sync.OnceValue(func() *termIndex {
	index := &termIndex{sectionsWith: map[string]float64{}}
	for _, section := range allSections() {
		if section.Page != indexPage && !pointer.MatchString(section.ownText) {
			index.add(section)
		}
	}
	return index
})

func (x *termIndex) add(section Section) {
	indexed := indexedSection{Section: section, termCounts: map[string]float64{}}
	for _, term := range termsOf(strings.Repeat(section.Title+" ", titleWeight)+plainText(section.ownText), -1) {
		indexed.termCounts[term]++
		indexed.length++
	}
	for term := range indexed.termCounts {
		x.sectionsWith[term]++
	}
	x.totalLength += indexed.length
	x.sections = append(x.sections, indexed)
}

func (x *termIndex) score(section indexedSection, terms []string) (score float64) {
	sections := float64(len(x.sections))
	relativeLength := section.length * sections / x.totalLength
	damping := saturation * (1 - lengthWeight + lengthWeight*relativeLength)
	for _, term := range terms {
		rarity := math.Log((sections + 1) / (x.sectionsWith[term] + 0.5))
		count := section.termCounts[term]
		score += rarity * count / (count + damping)
	}
	if section.Page == "commands" {
		score *= commandWeight
	}
	return score
}

func excerpt(text string, terms []string) string {
	best, mostTerms := "", -1
	for _, line := range plainLines([]byte(text)) {
		lower := strings.ToLower(line)
		found := slices.DeleteFunc(slices.Clone(terms), func(term string) bool { return !strings.Contains(lower, term) })
		if len(found) > mostTerms {
			best, mostTerms = line, len(found)
		}
	}
	words := strings.Fields(best)
	if len(words) > excerptWords {
		words = append(words[:excerptWords], "…")
	}
	return strings.Join(words, " ")
}
