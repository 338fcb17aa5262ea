// Package remote asks a cluster from anywhere: by the API on its registry port, with a login that is kept in a file (login.go).
package remote

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/consensus/util/durable"
)

// ErrNoLogin says that nobody has logged in there from here.
var ErrNoLogin = errors.New("not logged in")

// Login is a session at a registry. Secret.
type Login struct {
	Secret  string    `json:"secret"`
	User    string    `json:"user"`
	Expires time.Time `json:"expires"`
	// CA is a file with the authorities that sign the registry's certificate; empty for those of the system.
	CA string `json:"ca,omitempty"`
}

// logins is the file.
type logins struct {
	// Last is the registry that was logged in to last.
	Last   string           `json:"last,omitempty"`
	Logins map[string]Login `json:"logins"`
}

// file is where logins are kept. Only its owner may read it.
func file() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the folder for settings: %w", err)
	}
	return filepath.Join(dir, "atoll", "login.json"), nil
}

func read() (logins, error) {
	all := logins{Logins: map[string]Login{}}
	path, err := file()
	if err != nil {
		return all, err
	}
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return all, nil
	}
	if err != nil {
		return all, fmt.Errorf("read logins: %w", err)
	}
	if err := json.Unmarshal(content, &all); err != nil {
		return all, fmt.Errorf("read logins: %s is damaged: delete it, and log in again: %w", path, err)
	}
	return all, nil
}

func (l logins) write() error {
	path, err := file()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("keep login: %w", err)
	}
	content, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return fmt.Errorf("keep login: %w", err)
	}
	return durable.WriteFile(path, append(content, '\n'))
}

// Server returns a registry's address as it is kept: with a scheme, without anything behind the host.
func Server(text string) (string, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil {
		return "", fmt.Errorf("%q is not the address of a registry, like https://registry.example.net", text)
	}
	return u.Scheme + "://" + strings.ToLower(u.Host) + strings.TrimSuffix(u.Path, "/"), nil
}

// IsServer reports whether a text is the address of a registry, and no folder.
func IsServer(text string) bool { return strings.Contains(text, "://") }

// Last returns the registry that was logged in to last; empty for none.
func Last() string {
	all, err := read()
	if err != nil {
		return ""
	}
	return all.Last
}

// LoggedIn returns the registries whose logins have not expired, sorted.
func LoggedIn() []string {
	all, _ := read() // Whatever needs a login reports the error.
	maps.DeleteFunc(all.Logins, func(_ string, login Login) bool { return login.Expires.Before(time.Now()) })
	return slices.Sorted(maps.Keys(all.Logins))
}

// FormerCA returns the CA file of the last login at a registry, if the registry's certificate is not trusted without it.
func FormerCA(ctx context.Context, server string) string {
	former, _ := find(server) // Without a login there is no file.
	if _, err := os.Stat(former.CA); err != nil {
		return ""
	}
	if _, err := CodePage(ctx, server, ""); !errors.As(err, new(x509.UnknownAuthorityError)) {
		return ""
	}
	return former.CA
}

// Keep remembers a login.
func Keep(server string, login Login) error {
	all, err := read()
	if err != nil {
		return err
	}
	all.Last, all.Logins[server] = server, login
	return all.write()
}

// Forget drops the login at a registry.
func Forget(server string) error {
	all, err := read()
	if err != nil {
		return err
	}
	if _, found := all.Logins[server]; !found {
		return fmt.Errorf("%w to %s", ErrNoLogin, server)
	}
	delete(all.Logins, server)
	if all.Last == server {
		all.Last = ""
	}
	return all.write()
}

// find returns the login at a registry.
func find(server string) (Login, error) {
	all, err := read()
	if err != nil {
		return Login{}, err
	}
	login, found := all.Logins[server]
	if !found {
		return Login{}, fmt.Errorf("%w to %s: run 'atoll login %s'", ErrNoLogin, server, server)
	}
	return login, nil
}
