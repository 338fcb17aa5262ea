package seeded

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// newConfig returns a configuration of 5 to 10 KB, as BuildKit writes it. As in real ones, the steps of a base layer are the
// same wherever it is used, and the builds of a repository have the same commands with times and labels of their own.
func newConfig(own source, repository Repository, layers ...Blob) Blob {
	created := own.timeIn(2026)
	config := ocispec.Image{
		Created:      &created,
		Architecture: "amd64", OS: "linux",
		RootFS: ocispec.RootFS{Type: "layers"},
		Config: ocispec.ImageConfig{
			User:         "10001",
			WorkingDir:   "/app",
			ExposedPorts: map[string]struct{}{"8080/tcp": {}},
			Env:          []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "BUILD_ID=" + own.hex(32)},
			Entrypoint:   []string{"docker-entrypoint.sh"},
			Cmd:          []string{"node", "dist/server.js"},
			Labels: map[string]string{
				ocispec.AnnotationCreated:  created.Format(time.RFC3339),
				ocispec.AnnotationRevision: own.hex(40),
				ocispec.AnnotationSource:   "https://git.example.com/" + repository.Name,
				ocispec.AnnotationTitle:    path.Base(repository.Name),
				ocispec.AnnotationAuthors:  own.word() + "@example.com",
				"com.example.pipeline":     fmt.Sprint("https://ci.example.com/runs/", own.Uint32()),
				"com.example.lockfile":     own.hex(64),
			},
		},
	}
	for _, layer := range repository.Base {
		shared := newSource("steps", layer.diffID)
		addSteps(&config, shared, shared.timeIn(2025), 1)
	}
	for range layers {
		dockerfile := newSource("steps", repository.Name)
		addSteps(&config, dockerfile, created, 2+dockerfile.IntN(5))
	}
	for _, layer := range slices.Concat(repository.Base, layers) {
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, layer.diffID)
	}
	return newBlob(ocispec.MediaTypeImageConfig, must(json.Marshal(config)))
}

// addSteps adds the history of one layer: a variable for each of some tools, and a command that installs them.
func addSteps(config *ocispec.Image, s source, began time.Time, tools int) {
	add := func(step string, empty bool) {
		created := began.Add(time.Duration(s.Int64N(int64(time.Minute))))
		config.History = append(config.History, ocispec.History{Created: &created, CreatedBy: step, Comment: "buildkit.dockerfile.v0", EmptyLayer: empty})
	}
	commands := []string{"RUN /bin/sh -c set -eux"}
	for range tools {
		tool := s.word()
		variable := strings.ToUpper(tool) + "_VERSION=" + s.version()
		config.Config.Env = append(config.Config.Env, variable)
		add("ARG "+variable, true)
		add("ENV "+variable, true)
		for range 4 {
			commands = append(commands, shellCommand(s, tool))
		}
	}
	add(strings.Join(commands, "; \t")+" # buildkit", false)
}

func shellCommand(s source, tool string) string {
	switch s.IntN(8) {
	case 0:
		return fmt.Sprintf("apt-get install -y --no-install-recommends lib%s-dev=%s %s=%s python3-%s", s.word(), s.version(), s.word(), s.version(), s.word())
	case 1:
		return fmt.Sprintf("curl -fsSLO --compressed https://%s.example.org/releases/download/v%s/%s-linux-x64.tar.xz", s.word(), s.version(), tool)
	case 2:
		return fmt.Sprintf("echo '%s *%s.tar.xz' | sha256sum -c -", s.hex(64), tool)
	case 3:
		return "gpg --batch --keyserver hkps://keys.example.org --recv-keys " + strings.ToUpper(s.hex(40))
	case 4:
		return fmt.Sprintf(`./configure --prefix=/opt/%s --enable-%s --with-%s --without-%s; make -j "$(nproc)"`, tool, s.word(), s.word(), s.word())
	case 5:
		return fmt.Sprintf("npm install --global @%s/%s@%s %s@%s %s@%s", s.word(), s.word(), s.version(), s.word(), s.version(), s.word(), s.version())
	case 6:
		return fmt.Sprintf("git -C /usr/src/%s fetch --depth 1 origin %s", tool, s.hex(40))
	}
	return fmt.Sprintf("find /var/lib/%s -type f -name '%s*' -exec chown %d:%s '{}' +; rm -rf /tmp/%s", tool, s.word(), s.IntN(60000), s.word(), s.hex(8))
}
