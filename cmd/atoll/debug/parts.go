package debug

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/input"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/health/debug"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

const (
	// maxPartBytes bounds what is taken of a log, or of a node's answer.
	maxPartBytes = 16 << 20
	// journalLines is how much is taken of the journal.
	journalLines = "20000"
	// maxListed bounds the listing of a data folder.
	maxListed = 1000
)

// part is a file of the archive.
type part struct {
	name string
	// get writes its content. What it has written before an error is kept.
	get func(ctx context.Context, w io.Writer) error
	// takes is how long it takes by design.
	takes time.Duration
}

// clusterParts are what a registry or a node tells about the cluster.
func clusterParts(name, where string) (parts []part) {
	for _, asked := range [][2]string{
		{"status", cluster.GetStatus.Request(cluster.Quickly{Quick: true}).Target()},
		{"repair", cluster.GetRepair.Path},
		{"scrub", cluster.GetScrub.Path}, {"upgrade", cluster.GetUpgrade.Path},
		{"tasks", tasks.ListTasks.Path}, {"cluster-settings", cluster.ListSettings.Path},
	} {
		parts = append(parts, part{name: name + "/" + asked[0] + ".json", get: func(ctx context.Context, w io.Writer) error {
			var answer json.RawMessage
			if err := remote.SendAPI(ctx, where, http.MethodGet, asked[1], nil, &answer); err != nil {
				return err
			}
			return cli.PrintJSON(w, answer)
		}})
	}
	return parts
}

// nodeParts are about the process in a data folder, and about the folder.
func nodeParts(name, folder string, profile time.Duration) []part {
	asked := func(file, path string) part {
		return part{name: name + "/" + file, get: func(ctx context.Context, w io.Writer) error {
			answer, err := socket.Open(ctx, folder, http.MethodGet, path, nil)
			if err != nil {
				return err
			}
			defer answer.Close()
			_, err = io.Copy(w, io.LimitReader(answer, maxPartBytes))
			return err
		}}
	}
	parts := []part{
		asked("settings.json", debug.SettingsPath), asked("metrics.txt", debug.MetricsPath),
		// Profiles have functions and counts, but no contents of memory; debug=2 would show arguments.
		asked("goroutines.txt", "/debug/pprof/goroutine?debug=1"),
		asked("goroutine-leaks.txt", "/debug/pprof/goroutineleak?debug=1"),
		asked("heap"+profileSuffix, "/debug/pprof/heap"),
		filePart(name+"/"+datafolder.IdentityFile, filepath.Join(folder, datafolder.IdentityFile)),
		{name: name + "/files.txt", get: func(_ context.Context, w io.Writer) error { return listFolder(w, folder) }},
	}
	if profile > 0 {
		cpu := asked("cpu"+profileSuffix, fmt.Sprint("/debug/pprof/profile?seconds=", math.Ceil(profile.Seconds())))
		cpu.takes = profile
		parts = append(parts, cpu)
	}
	if log := filepath.Join(folder, "log"); input.Exists(log) { // of 'atoll dev'
		parts = append(parts, filePart(name+"/log.txt", log))
	}
	return parts
}

// listFolder writes the names, sizes and owners of what a data folder has, without shards and cached blobs.
func listFolder(w io.Writer, folder string) error {
	if free, total, err := linux.Space(folder); err == nil {
		fmt.Fprintf(w, "%s: %d of %d bytes free\n", folder, free, total)
	}
	listed := 0
	return fs.WalkDir(os.DirFS(folder), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("list %s: %w", folder, err)
		}
		if info, err := entry.Info(); err == nil { // else it has just gone
			fmt.Fprintf(w, "%s %5d %12d %s %s\n", info.Mode(), linux.Owner(info), info.Size(), info.ModTime().UTC().Format(time.RFC3339), path)
		}
		if listed++; listed == maxListed {
			return fs.SkipAll
		}
		if entry.IsDir() && (path == datafolder.ShardsDir || path == datafolder.CacheDir) {
			return fs.SkipDir
		}
		return nil
	})
}

// filePart is the last whole lines of a file.
func filePart(name, path string) part {
	return part{name: name, get: func(_ context.Context, w io.Writer) error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		_, _ = file.Seek(-maxPartBytes-1, io.SeekEnd) // fails for a shorter file, or a pipe
		return copyTail(w, file, maxPartBytes)
	}}
}

// copyTail copies the whole lines among a reader's last bytes. Half a secret would not be recognized.
func copyTail(w io.Writer, r io.Reader, most int) error {
	var tail bytes.Buffer
	for {
		n, err := tail.ReadFrom(io.LimitReader(r, int64(most)))
		tail.Next(max(tail.Len()-most-1, 0))
		if err != nil {
			return err
		}
		if n == 0 {
			break
		}
	}
	if tail.Len() > most {
		_, _ = tail.ReadBytes('\n') // all of it, if that is one line
	}
	_, err := tail.WriteTo(w)
	return err
}

// machineParts are about this machine.
func machineParts() []part {
	parts := []part{{name: "machine.txt", get: func(_ context.Context, w io.Writer) error {
		fmt.Fprintf(w, "%d processors\n", runtime.NumCPU())
		for _, path := range []string{
			"/etc/os-release", "/proc/version", "/proc/uptime", "/proc/loadavg", "/proc/meminfo", "/proc/diskstats",
			"/proc/pressure/cpu", "/proc/pressure/io", "/proc/pressure/memory",
		} {
			if content, err := os.ReadFile(path); err == nil { // Not all systems have all.
				fmt.Fprintf(w, "\n== %s\n%s", path, content)
			}
		}
		return nil
	}}}
	if !input.Exists("/run/systemd/system") {
		return parts
	}
	return append(parts, part{name: "logs/journal.txt", get: func(ctx context.Context, w io.Writer) error {
		journal := exec.CommandContext(ctx, "journalctl", "--unit=atoll", "--lines="+journalLines, "--output=short-iso-precise", "--no-pager")
		journal.Stdout, journal.Stderr = w, w
		return journal.Run()
	}})
}
