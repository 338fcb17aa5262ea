package login

import (
	"fmt"
	"regexp"
	"strings"
)

// WeakPasswordWarning is for whoever has set a password for which IsWeakPassword holds.
const WeakPasswordWarning = "the password is easy to guess: choose at least 12 random characters or four unrelated words, without the user's name"

const (
	// A good password has minPasswordLength characters, of which minUnpredictable continue no pattern.
	minPasswordLength = 12
	minUnpredictable  = 9
	// minPasswordDigits is the length for one that has only digits.
	minPasswordDigits = 20
	// runs are what people type in order, forwards or backwards.
	runs = "abcdefghijklmnopqrstuvwxyz 01234567890 !@#$%^&*() qwertyuiop qwertz azerty asdfghjkl zxcvbnm 1qaz2wsx3edc4rfv 1q2w3e4r5t6y"
)

var firstGuesses = regexp.MustCompile(`p[a@4][s$5]{2}w[o0]r?[dt]|adm[i1]n(istrator)?|atoll|registry|docker|harbor|kubernetes|changeme|` +
	`s[e3]cr[e3]t|welcome|letmein|iloveyou|spring|summer|autumn|winter|(19|20)\d\d`)

// CheckPasswordLength refuses a new password with fewer characters than the operator asks for.
func CheckPasswordLength(password string, least int) error {
	if length := len([]rune(password)); length < least {
		return fmt.Errorf("password has %d characters, and this registry requires %d: choose a longer one", length, least)
	}
	return nil
}

// IsWeakPassword reports whether a user's password is short, or mostly made of the name, common words, runs and repetitions.
// It knows no dictionary, so other passwords can be weak too. An empty one stands for one that atoll generates.
func IsWeakPassword(name, password string) bool {
	switch length := len([]rune(password)); {
	case length == 0:
		return false
	case length < minPasswordLength, length < minPasswordDigits && strings.Trim(password, "0123456789") == "":
		return true
	}
	const word = "\x00" // A known word counts as one character.
	rest := firstGuesses.ReplaceAllString(strings.ToLower(password), word)
	if name != "" {
		rest = strings.ReplaceAll(rest, firstGuesses.ReplaceAllString(strings.ToLower(name), word), word)
	}
	return countUnpredictable([]rune(rest)) < minUnpredictable
}

// countUnpredictable counts the characters that don't follow from the two before them.
func countUnpredictable(text []rune) int {
	count := len(text)
	for i := 2; i < len(text); i++ {
		forwards := string(text[i-2 : i+1])
		backwards := string([]rune{text[i], text[i-1], text[i-2]})
		if strings.Contains(runs, forwards) || strings.Contains(runs, backwards) || strings.Contains(string(text[:i]), forwards) {
			count--
		}
	}
	return count
}
