package reporter

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// engineContainer is one of 'docker inspect', 'podman inspect' or 'podman ps'.
type engineContainer struct {
	Name  string
	Names []string
	// Image is an ID, unless there is an ImageID.
	Image, ImageID, ImageName string
	Config                    struct{ Image string }
	// Mounts are only paths in the list of 'podman ps'.
	Mounts []json.RawMessage
}

func (c engineContainer) addTo(l *list) error {
	place := strings.TrimPrefix(cmp.Or(c.Name, cmp.Or(c.Names...)), "/")
	l.add(place, cmp.Or(c.ImageName, c.Config.Image, c.Image), cmp.Or(c.ImageID, c.Image))
	for _, encoded := range c.Mounts {
		var mount struct{ Type, Name, Source string }
		if json.Unmarshal(encoded, &mount) == nil && mount.Type == "image" {
			l.add(place, cmp.Or(mount.Name, mount.Source))
		}
	}
	return nil
}

type criImage struct{ Image, UserSpecifiedImage string }

// criContainer is one of 'crictl ps'.
type criContainer struct {
	Metadata          struct{ Name string }
	Image             criImage
	ImageRef, ImageID string
	Labels            map[string]string
	Mounts            []struct{ Image criImage }
}

func (c criContainer) addTo(l *list) error {
	if c.Image.Image == "" && c.ImageRef == "" {
		return errUnknownJSON
	}
	place := cmp.Or(path.Join(c.Labels["io.kubernetes.pod.namespace"], c.Labels["io.kubernetes.pod.name"]), c.Metadata.Name)
	l.add(place, cmp.Or(c.Image.UserSpecifiedImage, c.Image.Image), c.Image.Image, c.ImageRef, c.ImageID)
	for _, mount := range c.Mounts {
		l.add(place, cmp.Or(mount.Image.UserSpecifiedImage, mount.Image.Image), mount.Image.Image)
	}
	return nil
}

// inspectedCRIContainer is one of 'crictl inspect'.
type inspectedCRIContainer struct{ Status criContainer }

func (c inspectedCRIContainer) addTo(l *list) error { return c.Status.addTo(l) }

// askEngine adds all containers of an engine on this host. Unlike a pipe, it tells an engine that fails from one without containers.
func (l *list) askEngine(ctx context.Context, engine string) (err error) {
	const tries = 5 // A container may go between the two commands.
	if !slices.Contains([]string{"docker", "podman", "crictl"}, engine) {
		return fmt.Errorf("--from is %q: give docker, podman, crictl or kubernetes", engine)
	}
	for range tries {
		if err = l.inspectAll(ctx, engine); err == nil {
			break
		}
	}
	if err == nil && engine == "crictl" {
		return l.addPinned(ctx)
	}
	return err
}

// addPinned adds the images that a node's engine never removes. Among them is the pause image, which every pod needs and none names.
func (l *list) addPinned(ctx context.Context) error {
	output, err := outputOf(ctx, "crictl", "images", "-o", "json")
	if err != nil {
		return err
	}
	var answer struct {
		Images []struct {
			ID                    string
			RepoTags, RepoDigests []string
			Pinned                bool
		}
	}
	if err := json.Unmarshal(output, &answer); err != nil {
		return fmt.Errorf("'crictl images -o json' gave no list of images, so check that it works here: %w", err)
	}
	for _, stored := range answer.Images {
		for _, name := range slices.Concat(stored.RepoTags, stored.RepoDigests) {
			if stored.Pinned {
				l.add("pinned", name, stored.ID)
			}
		}
	}
	return nil
}

func (l *list) inspectAll(ctx context.Context, engine string) error {
	const atOnce = 200
	ids, err := outputOf(ctx, engine, "ps", "-a", "-q")
	if err != nil {
		return err
	}
	for some := range slices.Chunk(strings.Fields(string(ids)), atOnce) {
		containers, err := outputOf(ctx, engine, append([]string{"inspect"}, some...)...)
		if err == nil {
			err = l.read("the answer of "+engine, bytes.NewReader(containers))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func outputOf(ctx context.Context, program string, args ...string) ([]byte, error) {
	var said strings.Builder
	command := exec.CommandContext(ctx, program, args...)
	command.Stderr = &said
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("'%s %s' has failed (%w): %.500s", program, args[0], err, cmp.Or(strings.TrimSpace(said.String()), "check that it works here"))
	}
	return output, nil
}
