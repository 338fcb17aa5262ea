package cli

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

func TestACommandSaysWhichClusterItUses(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("ATOLL_DATA", "")
	expect := func(setUp error, want string, flags ...string) {
		t.Helper()
		var notes strings.Builder
		root := NewRoot("", Section{Commands: []*cobra.Command{WithData(&cobra.Command{Use: "change", Run: func(*cobra.Command, []string) {}})}})
		root.SetArgs(append([]string{"change"}, flags...))
		root.SetErr(&notes)
		if err := errors.Join(setUp, root.Execute()); err != nil || !strings.Contains(notes.String(), want) || (notes.Len() == 0) != (want == "") {
			t.Errorf("got %q, %v, want %q", notes.String(), err, want)
		}
	}
	login := remote.Login{Expires: time.Now().Add(time.Hour)}
	expect(remote.Keep("https://expired.invalid", remote.Login{}), "")
	expect(remote.Keep("https://east.invalid", login), "")
	expect(remote.Keep("https://west.invalid", login), "at https://west.invalid, and not https://east.invalid:")
	trial := errors.Join(os.Mkdir(defaultData, 0o700), os.WriteFile(defaultData+"/"+socket.Name, nil, 0o600))
	expect(trial, "at ./atoll-data, and not https://east.invalid or https://west.invalid:")
	expect(nil, "", "--data", defaultData)
	expect(nil, "", "--server", "https://east.invalid")
}

func TestAChangeNamesTheOnlyCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("ATOLL_DATA", "")
	var notes strings.Builder
	registry := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { notes.WriteString(r.Method + "\n") }))
	defer registry.Close()
	if err := remote.Keep(registry.URL, remote.Login{Expires: time.Now().Add(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	change := func(cmd *cobra.Command, _ []string) error {
		for _, method := range []string{http.MethodGet, http.MethodDelete, http.MethodPost} {
			if err := remote.Ask(cmd.Context(), registry.URL, method, "/", nil, nil); err != nil {
				return err
			}
		}
		return nil
	}
	root := NewRoot("", Section{Commands: []*cobra.Command{WithData(&cobra.Command{Use: "change", RunE: change})}})
	root.SetArgs([]string{"change"})
	root.SetErr(&notes)
	want := "GET\nnote: using the cluster at " + registry.URL + "\nDELETE\nPOST\n"
	if err := root.Execute(); err != nil || notes.String() != want {
		t.Errorf("got %q, %v, want %q", notes.String(), err, want)
	}
}

func TestTheEnvironmentOutranksALogin(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	folder := t.TempDir()
	login := remote.Keep("https://prod.invalid", remote.Login{Expires: time.Now().Add(time.Hour)})
	if err := errors.Join(login, os.WriteFile(folder+"/"+socket.Name, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	for variable, want := range map[string]string{
		"":               "[https://prod.invalid] <nil>",
		folder:           "[" + folder + "] <nil>",
		folder + "/typo": "[] folder " + folder + "/typo of ATOLL_DATA does not exist",
	} {
		t.Setenv("ATOLL_DATA", variable)
		if got := fmt.Sprintln(Places(defaultData)); !strings.HasPrefix(got, want) {
			t.Errorf("with %q: %s, want %s", variable, got, want)
		}
	}
}
