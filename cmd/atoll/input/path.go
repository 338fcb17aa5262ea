package input

import (
	"fmt"
	"os"
	"strings"

	"github.com/atollregistry/atoll/consensus/util/textfile"
)

// Plain returns a value without the white space around it, and refuses one in quotes. If a file or folder has that very
// name, the value stays as it is: a node may keep its data there.
func Plain(text string) (string, error) {
	trimmed := textfile.Trim(text)
	isQuoted := textfile.IsQuoted(trimmed)
	switch {
	case (isQuoted || trimmed != text) && Exists(text): // No other value is looked for, since its file system may hang.
		return text, nil
	case isQuoted:
		return "", fmt.Errorf("its value %w", textfile.ErrQuoted)
	}
	return trimmed, nil
}

// parseFileName refuses a file's content in the place of its name, which every later error would print.
func parseFileName(text string) (string, error) {
	if textfile.LooksLikeKey(text) {
		return "", Advice("its value " + textfile.ErrKeyAsName.Error())
	}
	return text, nil
}

// Exists reports whether there is a file or folder of that name.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// pathError explains an unfit path.
type pathError string

func (e pathError) Error() string { return string(e) }

// CheckPath refuses a path with something for a shell to expand, with a quote or a bracket, or with a comment, since data would go to a folder named ~.
// Existing paths are valid.
func CheckPath(path string) error {
	if textfile.HasQuoteAtAnEnd(path) && !Exists(path) {
		return fmt.Errorf("%s %w", path, textfile.ErrQuoted)
	}
	if strings.HasPrefix(path, "[") && !Exists(path) {
		return Advice(fmt.Sprintf("%q begins with a bracket: separate several paths by commas alone", path))
	}
	shells := strings.HasPrefix(path, "~") || strings.Contains(path, "$") || strings.Contains(path, " #")
	if !shells || Exists(path) {
		return nil
	}
	return pathError(fmt.Sprintf("%q has a ~, a $ or a comment, which only shells understand: write the full path, like /var/lib/atoll", path))
}
