package outbound

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
)

const (
	maxPasswordBytes = 16 << 10
	// rewriteTime is how long an empty file counts as one that is being written, as by "aws ecr get-login-password > FILE".
	rewriteTime = time.Minute
)

var passwordFileName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)

// PasswordFolder is where a node has the passwords that another program renews. Operators name its files through the API, and
// must not reach any other file of the node that way.
type PasswordFolder struct {
	// Path is the setting password-folder of the node with the name Node; empty if it has none.
	Path, Node string
}

// File returns a function for Config.ReadPassword, or nil for an empty name.
func (f PasswordFolder) File(name string) func() (string, error) {
	if name == "" {
		return nil
	}
	var last atomic.Pointer[string]
	return func() (string, error) {
		password, err := outside.Read(f.Path, func(string) (string, error) { return f.read(name) })
		if earlier := last.Load(); errors.Is(err, errRewritten) && earlier != nil {
			return *earlier, nil
		}
		if err != nil {
			return "", fmt.Errorf("node %s can't read the password: %w", f.Node, err)
		}
		last.Store(&password)
		return password, nil
	}
}

// Check says why this node can't read the file with a name, which may be empty for none.
func (f PasswordFolder) Check(name string) (err error) {
	if name != "" {
		_, err = f.File(name)()
	}
	return err
}

// Describe names a login for people; empty for none. The age of its file shows whether the program that renews it still runs.
func (f PasswordFolder) Describe(user, name string) string {
	if f.Check(name) != nil || name == "" {
		return user
	}
	info, err := outside.Read(f.Path, func(folder string) (fs.FileInfo, error) { return os.Stat(filepath.Join(folder, name)) })
	if err != nil {
		return user
	}
	return fmt.Sprintf("%s, with the password in the file %s, written %s ago", user, name, max(0, time.Since(info.ModTime())).Round(time.Second))
}

var errRewritten = errors.New("it is empty: check the program that renews it")

func (f PasswordFolder) read(name string) (string, error) {
	switch {
	case !passwordFileName.MatchString(name):
		return "", errors.New("give the name of a file in its password-folder, like ecr, and no path")
	case f.Path == "":
		return "", errors.New("it has no password-folder: add that setting to every node")
	}
	path := filepath.Join(f.Path, name)
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("its password-folder has no file %s: put it on every node", name)
	case err != nil:
		return "", err
	case !info.Mode().IsRegular() || info.Size() > maxPasswordBytes:
		return "", fmt.Errorf("%s is not a regular file of at most %d KiB", name, maxPasswordBytes>>10)
	}
	content, err := textfile.Read(path)
	if err != nil {
		return "", err
	}
	password, err := textfile.Secret(name, content)
	if errors.Is(err, textfile.ErrNoSecret) && isNew(path) {
		return "", fmt.Errorf("%s: %w", name, errRewritten)
	}
	return password, err
}

func isNew(path string) bool {
	info, err := os.Stat(path)
	return err == nil && time.Since(info.ModTime()) < rewriteTime
}
