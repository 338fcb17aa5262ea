// Package textfile reads files that people edit: settings, policies, passwords, tokens and certificates, as saved by
// editors, Windows, shells and compose files. Ambiguous content is an error that names the line.
package textfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	utf "golang.org/x/text/encoding/unicode"
)

// MaxBytes is the largest file. Certificate chains have some KiB; all of a system's CAs, with descriptions, some MiB.
const MaxBytes = 16 << 20

// Read returns the raw content of a file, for Decode or PEM.
func Read(name string) ([]byte, error) { return ReadUpTo(name, MaxBytes) }

// ReadUpTo is Read with another limit than MaxBytes.
func ReadUpTo(name string, limit int) ([]byte, error) {
	if LooksLikeKey(name) {
		return nil, fmt.Errorf("the value %w", ErrKeyAsName)
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, int64(limit)+1))
	if err == nil && len(content) > limit {
		err = fmt.Errorf("%s has more than %d bytes", name, limit)
	}
	return content, err
}

// ErrKeyAsName says why a name is refused for which LooksLikeKey holds.
var ErrKeyAsName = errors.New("is a key or a certificate, but must name a file: save it in one, and give that file's path")

// LooksLikeKey reports whether a file's name is rather its content, which no message may show.
func LooksLikeKey(name string) bool {
	return strings.Contains(name, begin) || strings.Contains(name, "AGE-SECRET-KEY-")
}

// ReadText returns the decoded text of a file.
func ReadText(name string) (string, error) {
	content, err := Read(name)
	if err != nil {
		return "", err
	}
	text, err := Decode(content)
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// byteOrderMark is U+FEFF in UTF-8. Joined files have it in the middle.
const byteOrderMark = "\ufeff"

// Decode converts text to UTF-8 with LF line ends, from UTF-8, or from UTF-16 with a byte-order mark.
func Decode(content []byte) (string, error) {
	decoded, err := (&encoding.Decoder{Transformer: utf.BOMOverride(encoding.Nop.NewDecoder())}).Bytes(content)
	if err != nil {
		return "", fmt.Errorf("decode text: %w", err)
	}
	text := strings.NewReplacer(byteOrderMark, "", "\r\n", "\n", "\r", "\n").Replace(string(decoded))
	if before, _, found := strings.Cut(text, "\x00"); found {
		return "", fmt.Errorf("line %d: it contains a NUL, so it is UTF-16 without a byte-order mark, or no text: save it as UTF-8", lineAfter(before))
	}
	return text, nil
}

// LineNotUTF8 returns the number of the first line that is not UTF-8, or 0. Decode keeps such bytes, since files of
// certificates and passwords may have them in lines that nobody reads.
func LineNotUTF8(text string) int {
	return 1 + slices.IndexFunc(strings.Split(text, "\n"), func(line string) bool { return !utf8.ValidString(line) })
}

// lineAfter returns the number of the line that follows, or continues, the text.
func lineAfter(text string) int { return strings.Count(text, "\n") + 1 }

// quotes are what people, word processors and env files put around values.
const quotes = "\"'`“”„‘’"

// ErrQuoted says why a value is refused for which IsQuoted holds.
var ErrQuoted = errors.New("is in quotes, which only a shell removes: leave them out")

// IsQuoted reports whether a value begins and ends with a quote. 'docker run --env-file' and lists in compose files
// leave those. A code fence is no quote, and has a message of its own.
func IsQuoted(value string) bool {
	if strings.HasPrefix(value, "```") {
		return false
	}
	return strings.TrimLeft(value, quotes) != value && strings.TrimRight(value, quotes) != value
}

// HasQuoteAtAnEnd is IsQuoted for a value that may have lost the other one, as in a list.
func HasQuoteAtAnEnd(value string) bool { return strings.Trim(value, quotes) != value }

// Trim removes white space and invisible characters around a text.
func Trim(text string) string { return strings.TrimFunc(text, isInvisible) }

func isInvisible(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }

// ReadSecret returns the password or secret that a file has.
func ReadSecret(name string) (string, error) {
	content, err := Read(name)
	if err != nil {
		return "", err
	}
	return Secret(name, content)
}

// ErrNoSecret says that a file or standard input is empty where a secret should be.
var ErrNoSecret = errors.New("is empty: give it the secret, or check the program that writes it")

// Secret returns the password or secret in the content of a file or of standard input, which source names. White space around it is
// what an editor or a paste leaves, and does not count.
func Secret(source string, content []byte) (string, error) {
	text, err := Decode(content)
	secret := Trim(text)
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", source, err)
	case secret == "":
		return "", fmt.Errorf("%s %w", source, ErrNoSecret)
	case strings.Contains(secret, "\n") && secret[0] != '{': // Google's keys are JSON on several lines.
		return "", Explain(text, fmt.Errorf("%s must have only the secret, on one line", source))
	}
	return secret, nil
}

// Explain adds to the error about a text that it has a Markdown fence, if it has one. It returns nil for nil.
func Explain(text string, err error) error {
	if cause := checkFence(text); err != nil && cause != nil {
		return fmt.Errorf("%w (%w)", err, cause)
	}
	return err
}

// Word returns the single word of a file, such as a token. No error shows it.
func Word(content []byte) (string, error) {
	text, err := Decode(content)
	if err != nil {
		return "", err
	}
	if err := checkFence(text); err != nil {
		return "", err
	}
	word := Trim(text)
	if IsQuoted(word) {
		return "", fmt.Errorf("the token %w", ErrQuoted)
	}
	if strings.ContainsFunc(word, isInvisible) {
		return "", errors.New("the token has a line break, a space or an invisible character in it: copy it again, on one line")
	}
	return word, nil
}
