package input

import (
	"fmt"
	"os"
	"strings"

	"github.com/atollregistry/atoll/gateway/textfile"
)

// Unquote removes quotes that 'docker run --env-file' or a list in a compose file leave around a value, unless a file or
// folder has that very name: a node may keep its data there.
func Unquote(text string) string {
	unquoted := textfile.Unquote(text)
	if unquoted != text && Exists(text) { // No other value is looked for, since its file system may hang.
		return text
	}
	return unquoted
}

// Exists reports whether there is a file or folder of that name.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// pathError explains an unfit path.
type pathError string

func (e pathError) Error() string { return string(e) }

// CheckPath refuses a path with something for a shell to expand, or with a comment, since data would go to a folder named ~.
// Existing paths are valid.
func CheckPath(path string) error {
	shells := strings.HasPrefix(path, "~") || strings.Contains(path, "$") || strings.Contains(path, " #")
	if !shells || Exists(path) {
		return nil
	}
	return pathError(fmt.Sprintf("%q has a ~, a $ or a comment, which only shells understand: write the full path, like /var/lib/atoll", path))
}
