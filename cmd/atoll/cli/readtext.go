package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// ReadText reads a file that people edit, or standard input for "-". It refuses more than limit bytes. what names it in errors.
func ReadText(stdin io.Reader, what, path string, limit int64) (string, error) {
	text, err := readDecoded(stdin, what, path, limit)
	if number := textfile.LineNotUTF8(text); number > 0 {
		return "", fmt.Errorf("read %s %s: line %d is not UTF-8: save the file as UTF-8", what, path, number)
	}
	return text, err
}

func readDecoded(stdin io.Reader, what, path string, limit int64) (string, error) {
	from := stdin
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return "", fmt.Errorf("read %s: %w", what, err)
		}
		defer file.Close()
		from = file
	}
	content, err := io.ReadAll(io.LimitReader(from, limit+1))
	if err != nil {
		return "", fmt.Errorf("read %s: %w", what, err)
	}
	if int64(len(content)) > limit {
		return "", fmt.Errorf("read %s: %s has more than %s, the limit: check that it is the right file", what, path, input.FormatBytes(uint64(limit)))
	}
	text, err := textfile.Decode(content)
	if err != nil {
		return "", fmt.Errorf("read %s %s: %w", what, path, err)
	}
	return text, nil
}

// ReadOptional is ReadText for the keys, certificates or token of a flag that may be left out. A file that is named
// must not be empty. Those are ASCII, so bytes that are not UTF-8 can only be in descriptions, and do no harm.
func ReadOptional(stdin io.Reader, flag, path string, limit int64) (string, error) {
	if path == "" {
		return "", nil
	}
	text, err := readDecoded(stdin, flag, path, limit)
	if err == nil && isBlank(text) {
		return "", fmt.Errorf("%s: %s is empty: check the command that has written it", flag, path)
	}
	return strings.ToValidUTF8(text, "?"), err
}
