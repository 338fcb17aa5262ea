// Package imagename resolves the names of images, repositories and patterns in the arguments of commands.
package imagename

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// Parse returns the image that an argument names in the command's cluster, and prints the warnings about that.
func Parse(cmd *cobra.Command, text string, use reference.Use) (reference.Reference, error) {
	image, err := ParseParts(cmd, text, use)
	if err == nil {
		err = CheckParts(cmd, image, use)
	}
	return image, err
}

// CheckParts warns if an image's tag points to another digest than the one beside it. It refuses to delete by such a name.
func CheckParts(cmd *cobra.Command, image reference.Reference, use reference.Use) error {
	if image.Tag == "" || image.Digest == "" {
		return nil
	}
	tagged, err := cli.Run(cmd, contents.GetImage, contents.GetImageInput{Repository: image.Repository, Reference: image.Tag})
	if err != nil || tagged.Digest == image.Digest {
		return nil //nolint:nilerr // A tag that is gone contradicts nothing.
	}
	doubt := fmt.Sprintf("%s:%s is %s, not %s", image.Repository, image.Tag, tagged.Digest, image.Digest)
	if use == reference.ToDelete {
		return fmt.Errorf("%s, so nothing was deleted: give the tag or the digest alone", doubt)
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), []string{doubt + ": the digest counts"})
	return nil
}

// ParseParts is Parse without CheckParts.
func ParseParts(cmd *cobra.Command, text string, use reference.Use) (reference.Reference, error) {
	resolved, err := Resolve(cmd, text, use)
	if err != nil {
		return reference.Reference{}, err
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), resolved.Warnings)
	return resolved.Image()
}

func namesALogin(text string) bool {
	return slices.ContainsFunc(remote.LoggedIn(), func(server string) bool { return strings.Contains("/"+text, "/"+hostOf(server)+"/") })
}

// Pattern is Parse for what may also be a pattern or a prefix. A change of those drops no unknown host.
func Pattern(cmd *cobra.Command, text string, use reference.Use) (string, error) {
	resolved, err := Resolve(cmd, text, use)
	if len(resolved.Warnings) > 0 && use.Changes() {
		return "", fmt.Errorf("%s begins with a host that this registry does not know: leave it out, or name that registry with --server", text)
	}
	cli.PrintWarnings(cmd.ErrOrStderr(), resolved.Warnings)
	return resolved.Name, err
}

// WarnIfAbsent says so if no repository has a name, or could match a pattern. It does not wait long for a quorum.
func WarnIfAbsent(cmd *cobra.Command, name string) {
	if name == "" || strings.ContainsAny(name, ":@") { // Commands say themselves that an image is missing.
		return
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), 2*time.Second)
	defer cancel()
	found, err := cli.Do(ctx, cli.Data(cmd), contents.ResolveName, contents.ResolveNameInput{Text: name, Use: string(reference.ToLook), Find: true})
	if err == nil && found.Absent {
		cli.PrintWarnings(cmd.ErrOrStderr(), []string{fmt.Sprintf("no repository that you may pull from matches %s: 'atoll search' finds names", name)})
	}
}

// InLastArgument has a command get its last argument, if it has one, as Pattern returns it.
func InLastArgument(use reference.Use) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) (err error) {
		if len(args) > 0 {
			err = InFlag(&args[len(args)-1], use)(cmd, nil)
		}
		return err
	}
}

// InFlag is InLastArgument for the value of a flag.
func InFlag(value *string, use reference.Use) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) (err error) {
		if *value, err = Pattern(cmd, *value, use); err == nil && use != reference.ToChange {
			WarnIfAbsent(cmd, *value)
		}
		return err
	}
}

// Resolve asks the cluster what a text means, if that may begin with a host.
func Resolve(cmd *cobra.Command, text string, use reference.Use) (api.ResolvedName, error) {
	resolved, err := ask(cmd, text, use)
	if len(resolved.Warnings) > 0 && use != reference.ToLook && !cmd.Flags().Changed("data") && namesALogin(text) {
		return api.ResolvedName{}, fmt.Errorf("%s names a registry that you have logged in to: choose the cluster with --server or --data", text)
	}
	return resolved, err
}

func ask(cmd *cobra.Command, text string, use reference.Use) (api.ResolvedName, error) {
	own, _ := cli.CutHost(cli.Data(cmd), text)
	if own == "" && !reference.MayHaveHost(text) {
		return api.ResolvedName{Name: text}, nil
	}
	in := contents.ResolveNameInput{Text: text, Use: string(use), Host: hostOf(cli.Data(cmd))}
	resolved, err := cli.Run(cmd, contents.ResolveName, in)
	switch status := api.StatusOf(err); {
	case err == nil:
		return *resolved, nil
	case status == http.StatusServiceUnavailable: // a node without a quorum
		return resolveByLists(cmd, text, use)
	}
	return api.ResolvedName{}, err
}

// resolveByLists is Resolve for a node that can't answer that question.
func resolveByLists(cmd *cobra.Command, text string, use reference.Use) (api.ResolvedName, error) {
	resolved, err := resolveHere(cli.Data(cmd), text, use, func(name string) bool {
		listed, _ := cli.All(cmd.Context(), cli.Data(cmd), contents.ListRepositories, contents.ListRepositoriesInput{Search: name}) // Then it is unknown.
		return slices.ContainsFunc(listed, func(r contents.Repository) bool { return strings.HasPrefix(r.Name+"/", name+"/") })
	})
	if use == reference.ToRule && reference.MayHaveHost(resolved.Name) && strings.ContainsAny(resolved.Name, ":@") {
		return api.ResolvedName{}, fmt.Errorf("this node has no quorum, and could take %s for another image: "+
			"give its digest alone", text)
	}
	return resolved, err
}

// resolveHere resolves a text by the address of the registry. has may be nil.
func resolveHere(data, text string, use reference.Use, has func(string) bool) (api.ResolvedName, error) {
	host := hostOf(data)
	registry := reference.Registry{Hosts: []string{host}, MayBe: func(string) bool { return host == "" }, Has: has}
	name, warning, err := registry.Resolve(text, use)
	if warning != "" {
		return api.ResolvedName{Name: name, Warnings: []string{warning}}, err
	}
	return api.ResolvedName{Name: name}, err
}

// ParseOffline is Parse for the commands that use only the registry protocol of a server. They drop no other host than the server's.
func ParseOffline(server, text string) (reference.Reference, error) {
	resolved, err := resolveHere(server, text, reference.ToChange, nil)
	if err != nil {
		return reference.Reference{}, err
	}
	return resolved.Image()
}

// hostOf returns the host of the registry that is asked; empty for a node on this machine.
func hostOf(data string) string {
	places, err := cli.Places(data)
	if err != nil || !cli.IsRemote(data) {
		return ""
	}
	_, address, _ := strings.Cut(places[0], "://")
	host, _, _ := strings.Cut(address, "/")
	return host
}
